// tests/interop/slow_writes.c: a device that is behind, for LD_PRELOAD.
//
// A write to the data of a topic whose name begins with "slow" sleeps as the kernel's throttle makes it, and waits
// for as long as a test has the partition's folder locked (flock). So does a sync of a topic whose name begins
// with "synced".
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void wait_for_device(int fd, const char* prefix) {
    char link[64];
    char path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t size = readlink(link, path, sizeof path - 1);
    if (size < 4) return;
    path[size] = '\0';
    if (strcmp(path + size - 4, ".log") != 0) return;
    *strrchr(path, '/') = '\0';
    if (strncmp(strrchr(path, '/'), prefix, strlen(prefix)) != 0) return;
    nanosleep(&(struct timespec){.tv_nsec = 20 * 1000 * 1000}, NULL);
    const int folder = open(path, O_RDONLY | O_CLOEXEC);
    if (folder < 0) return;
    flock(folder, LOCK_SH);
    close(folder);
}

ssize_t pwritev(int fd, const struct iovec* parts, int count, off_t offset) {
    wait_for_device(fd, "/slow");
    ssize_t (*const real)(int, const struct iovec*, int, off_t) = dlsym(RTLD_NEXT, "pwritev");
    return real(fd, parts, count, offset);
}

int fdatasync(int fd) {
    wait_for_device(fd, "/synced");
    int (*const real)(int) = dlsym(RTLD_NEXT, "fdatasync");
    return real(fd);
}
