// Library for LD_PRELOAD in which the name slow.test is the loopback address, and its look-up takes longer than a silent node is given.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

typedef int look_up(const char *, const char *, const struct addrinfo *, struct addrinfo **);

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
  int is_slow = name != NULL && strcmp(name, "slow.test") == 0;
  if (is_slow) sleep(2);
  return ((look_up *)dlsym(RTLD_NEXT, "getaddrinfo"))(is_slow ? "127.0.0.1" : name, service, hints, result);
}
