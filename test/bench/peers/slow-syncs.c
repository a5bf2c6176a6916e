// slow-syncs MS COUNTER PROGRAM [ARGUMENT...]: becomes the program, whose calls of fsync and fdatasync each wait MS milliseconds
// first. They are counted in the first four bytes of the file COUNTER. A filter of seccomp holds the calls, because programs in Go
// do not use the C library, so LD_PRELOAD misses them. Needs Linux 5.5.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

// Number of syncs that can wait at the same time.
enum { THREADS = 32 };

static int listener, delay_ms;
static _Atomic uint32_t *counter;
// Only one thread listens, so that a sync does not wake all of them.
static pthread_mutex_t listening = PTHREAD_MUTEX_INITIALIZER;

static void *delay_calls(void *unused) {
  for (;;) {
    struct seccomp_notif call = {0};
    pthread_mutex_lock(&listening);
    int failed = ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call);
    if (failed && errno != ENOENT && errno != EINTR) err(1, "receiving a sync");
    pthread_mutex_unlock(&listening);
    if (failed) continue;
    usleep(delay_ms * 1000);
    struct seccomp_notif_resp answer = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer) == 0) ++*counter;
  }
  return unused;
}

int main(int count, char **arguments) {
  if (count < 4) errx(2, "usage: slow-syncs MS COUNTER PROGRAM [ARGUMENT...]");
  delay_ms = atoi(arguments[1]);
  counter = mmap(NULL, sizeof *counter, PROT_READ | PROT_WRITE, MAP_SHARED, open(arguments[2], O_RDWR | O_CLOEXEC), 0);
  if (counter == MAP_FAILED) err(1, "%s", arguments[2]);
  struct sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  };
  struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
  if (listener < 0) err(1, "seccomp");
  pid_t program = getpid();
  if (fork() != 0) {
    execvp(arguments[3], arguments + 3);
    err(1, "%s", arguments[3]);
  }
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != program) return 0;
  pthread_t thread;
  for (int i = 1; i < THREADS; i++) pthread_create(&thread, NULL, delay_calls, NULL);
  delay_calls(NULL);
}
