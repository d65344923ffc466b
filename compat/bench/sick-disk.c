/*
 * Preloaded by sick-disk.ts. Delays each sync, and each write to a file with O_DSYNC, by as many milliseconds as the
 * file SICK_DISK_DELAY has bytes. Truncating that file ends the delay at once.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { STEP_MS = 10 };

static void delay(void) {
  const char *path = getenv("SICK_DISK_DELAY");
  struct stat control;
  for (off_t ms = 0; path && stat(path, &control) == 0 && ms < control.st_size; ms += STEP_MS) usleep(STEP_MS * 1000);
}

int fsync(int fd) {
  static int (*next)(int);
  if (!next) next = dlsym(RTLD_NEXT, "fsync");
  delay();
  return next(fd);
}

int fdatasync(int fd) {
  static int (*next)(int);
  if (!next) next = dlsym(RTLD_NEXT, "fdatasync");
  delay();
  return next(fd);
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t position) {
  static ssize_t (*next)(int, const void *, size_t, off64_t);
  if (!next) next = dlsym(RTLD_NEXT, "pwrite64");
  if (fcntl(fd, F_GETFL) & O_DSYNC) delay();
  return next(fd, bytes, count, position);
}

/* Which of the two names libuv calls depends on how it was built. */
ssize_t pwrite(int fd, const void *bytes, size_t count, off_t position) { return pwrite64(fd, bytes, count, position); }
