// tests/interop/slow_writes.c: a device that is behind, for LD_PRELOAD.
//
// A write to the data of a topic whose name begins with "slow" sleeps as the kernel's throttle makes it, and waits
// for as long as a test has the partition's folder locked (flock). So does a sync of a topic whose name begins
// with "synced". A synced write of the journal waits for the folder synced-0.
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

// Whether the file has that extension of four characters. If so, `path` is its folder.
static int find_folder(int fd, const char* extension, char path[PATH_MAX]) {
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t size = readlink(link, path, PATH_MAX - 1);
    if (size < 4) return 0;
    path[size] = '\0';
    if (strcmp(path + size - 4, extension) != 0) return 0;
    *strrchr(path, '/') = '\0';
    return 1;
}

static void wait_for_folder(const char* path) {
    const int folder = open(path, O_RDONLY | O_CLOEXEC);
    if (folder < 0) return;
    flock(folder, LOCK_SH);
    close(folder);
}

static void wait_for_device(int fd, const char* prefix) {
    char path[PATH_MAX];
    if (!find_folder(fd, ".log", path)) return;
    if (strncmp(strrchr(path, '/'), prefix, strlen(prefix)) != 0) return;
    nanosleep(&(struct timespec){.tv_nsec = 20 * 1000 * 1000}, NULL);
    wait_for_folder(path);
}

static void wait_for_journal(int fd) {
    char path[PATH_MAX + sizeof "/synced-0"];
    if (find_folder(fd, ".wal", path)) wait_for_folder(strcat(path, "/synced-0"));
}

ssize_t pwritev(int fd, const struct iovec* parts, int count, off_t offset) {
    wait_for_device(fd, "/slow");
    ssize_t (*const real)(int, const struct iovec*, int, off_t) = dlsym(RTLD_NEXT, "pwritev");
    return real(fd, parts, count, offset);
}

int fdatasync(int fd) {
    wait_for_device(fd, "/synced");
    wait_for_journal(fd);
    int (*const real)(int) = dlsym(RTLD_NEXT, "fdatasync");
    return real(fd);
}

ssize_t pwritev2(int fd, const struct iovec* parts, int count, off_t offset, int flags) {
    wait_for_journal(fd);
    ssize_t (*const real)(int, const struct iovec*, int, off_t, int) = dlsym(RTLD_NEXT, "pwritev2");
    return real(fd, parts, count, offset, flags);
}
