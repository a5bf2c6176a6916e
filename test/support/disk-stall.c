// Library for LD_PRELOAD that blocks the threads that sync, write or read certain files, and counts their work.
// disk-stall.ts builds and controls it.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

enum { SYNC = 1, WRITE = 2, READ = 4, STEP_MS = 10 };

// The control file. It is mapped into memory, so that a call without a fault needs no further system call.
static struct {
  _Atomic uint32_t operations;
  _Atomic uint32_t delay_ms;
  _Atomic uint32_t stalled_calls;
  char prefix[1012];
  // Indexed by operation / 2: the number of syncs, and the bytes that calls with a position have written and read.
  _Atomic uint64_t counters[3];
} *control;

__attribute__((constructor)) static void map_control(void) {
  const char *path = getenv("DISK_STALL_CONTROL");
  int fd = path ? open(path, O_RDWR) : -1;
  if (fd < 0) return;
  void *mapped = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped != MAP_FAILED) control = mapped;
  close(fd);
}

static void hold(uint32_t operation, int fd) {
  if (!control || !(control->operations & operation)) return;
  char link[32], target[sizeof control->prefix] = {0};
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, target, sizeof target - 2);
  if (length < 0) return;
  // The prefix ends with a slash, and must also match the sync of its own folder.
  target[length] = '/';
  if (strncmp(target, control->prefix, strlen(control->prefix)) != 0) return;
  control->stalled_calls++;
  for (uint64_t ms = 0; ms < control->delay_ms && (control->operations & operation); ms += STEP_MS) usleep(STEP_MS * 1000);
}

#define WRAP(operation, result, name, parameters, arguments, counted) \
  result name parameters {                                            \
    static result(*_Atomic next) parameters;                          \
    if (!next) next = dlsym(RTLD_NEXT, #name);                        \
    hold(operation, fd);                                              \
    result done = next arguments;                                     \
    if (control && counted > 0) control->counters[operation / 2] += counted; \
    return done;                                                      \
  }

// Wraps a function, and its two forms with a position.
#define WRAP_FORMS(operation, name, data_type, count_type)                                                  \
  WRAP(operation, ssize_t, name, (int fd, data_type data, count_type count), (fd, data, count), 0)          \
  WRAP(operation, ssize_t, p##name, (int fd, data_type data, count_type count, off_t at), (fd, data, count, at), done) \
  WRAP(operation, ssize_t, p##name##64, (int fd, data_type data, count_type count, off64_t at), (fd, data, count, at), done)

WRAP(SYNC, int, fsync, (int fd), (fd), 1)
WRAP(SYNC, int, fdatasync, (int fd), (fd), 1)
WRAP_FORMS(WRITE, write, const void *, size_t)
WRAP_FORMS(WRITE, writev, const struct iovec *, int)
WRAP_FORMS(READ, read, void *, size_t)
WRAP_FORMS(READ, readv, const struct iovec *, int)
