// tests/interop/slow_syncs.c: a busy disk, for LD_PRELOAD. Every sync takes SYNC_MS, give or take a half.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>
#include <unistd.h>

static int sync_slowly(const char* name, int fd) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    const long milliseconds = (SYNC_MS / 2) + (now.tv_nsec / 7 % SYNC_MS);
    nanosleep(&(struct timespec){milliseconds / 1000, milliseconds % 1000 * 1000 * 1000}, NULL);
    int (*const real)(int) = dlsym(RTLD_NEXT, name);
    return real(fd);
}

int fsync(int fd) { return sync_slowly("fsync", fd); }

int fdatasync(int fd) { return sync_slowly("fdatasync", fd); }
