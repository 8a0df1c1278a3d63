// tests/chaos/unreadable_block.c: blocks of files that cannot be read, for LD_PRELOAD.
// UNREADABLE_BLOCKS has "DEVICE INODE POSITION" for each file. Such a block is never in the page cache. It is readable
// again once a write has covered it, or the file has been truncated to its position. A write to a part of it succeeds,
// and it stays unreadable.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { kBlockBytes = 4096, kBlocksMax = 1024, kCachestat = 451, kAtFilePosition = -1 };

#define REAL(name)                                              \
    ({                                                          \
        static void* _Atomic found;                             \
        if (found == NULL) found = dlsym(RTLD_NEXT, #name);     \
        (__typeof__(&(name)))found;                             \
    })
// The JVM calls these names. On a 64-bit system they are the same functions.
#define ALSO_AS(name, other) __asm__(".globl " #other "\n.set " #other ", " #name)

typedef struct {
    unsigned long device, inode;
    long at;
    atomic_bool is_bad;
} Block;

static Block blocks[kBlocksMax];
static int block_count;

__attribute__((constructor)) static void read_environment(void) {
    const char* text = getenv("UNREADABLE_BLOCKS");
    for (int length = 0; text != NULL; text += length, ++block_count) {
        if (block_count == kBlocksMax) abort();
        Block* const block = &blocks[block_count];
        if (sscanf(text, "%lu %lu %ld%n", &block->device, &block->inode, &block->at, &length) != 3) return;
        block->is_bad = 1;
    }
}

typedef struct {
    Block* block;  // NULL if the file has no bad block
    off_t size;
} File;

static File file_of(int fd) {
    struct stat file;
    if (block_count == 0 || fd < 0 || fstat(fd, &file) != 0) return (File){NULL, 0};
    for (Block* block = blocks; block < blocks + block_count; ++block) {
        if (block->inode != file.st_ino || block->device != file.st_dev) continue;
        if (file.st_size <= block->at) block->is_bad = 0;
        if (block->is_bad) return (File){block, file.st_size};
    }
    return (File){NULL, 0};
}

static int touches(const Block* block, off_t at, size_t size) {
    if (block == NULL || size == 0 || at >= block->at + kBlockBytes) return 0;
    return at >= block->at || size > (size_t)(block->at - at);
}

/// Whether the read fails. As in Linux, a buffered read that begins before the block is cut short instead.
static int read_fails(int fd, off_t at, size_t* size) {
    const File file = file_of(fd);
    if (file.block == NULL) return 0;
    if (at == kAtFilePosition) at = lseek(fd, 0, SEEK_CUR);
    if (at >= file.size || !touches(file.block, at, *size)) return 0;
    if (at < file.block->at && (fcntl(fd, F_GETFL) & O_DIRECT) == 0) {
        *size = (size_t)(file.block->at - at);
        return 0;
    }
    errno = EIO;
    return 1;
}

static size_t size_of(const struct iovec* parts, int count) {
    size_t size = 0;
    for (int i = 0; i < count; ++i) size += parts[i].iov_len;
    return size;
}

ssize_t read(int fd, void* out, size_t size) {
    return read_fails(fd, kAtFilePosition, &size) ? -1 : REAL(read)(fd, out, size);
}

ssize_t pread(int fd, void* out, size_t size, off_t at) {
    return read_fails(fd, at, &size) ? -1 : REAL(pread)(fd, out, size, at);
}
ALSO_AS(pread, pread64);

ssize_t preadv2(int fd, const struct iovec* parts, int count, off_t at, int flags) {
    size_t size = size_of(parts, count);
    if (read_fails(fd, at, &size)) {
        if ((flags & RWF_NOWAIT) != 0) errno = EAGAIN;
        return -1;
    }
    if (size == size_of(parts, count)) return REAL(preadv2)(fd, parts, count, at, flags);
    const struct iovec first = {parts->iov_base, size < parts->iov_len ? size : parts->iov_len};
    return REAL(preadv2)(fd, &first, 1, at, flags);
}

ssize_t preadv(int fd, const struct iovec* parts, int count, off_t at) { return preadv2(fd, parts, count, at, 0); }

ssize_t readv(int fd, const struct iovec* parts, int count) {
    return file_of(fd).block ? preadv2(fd, parts, count, kAtFilePosition, 0) : REAL(readv)(fd, parts, count);
}

ssize_t sendfile(int to, int fd, off_t* at, size_t size) {
    return read_fails(fd, at != NULL ? *at : kAtFilePosition, &size) ? -1 : REAL(sendfile)(to, fd, at, size);
}
ALSO_AS(sendfile, sendfile64);

ssize_t splice(int fd, off64_t* at, int to, off64_t* to_at, size_t size, unsigned flags) {
    if (read_fails(fd, at != NULL ? *at : kAtFilePosition, &size)) return -1;
    return REAL(splice)(fd, at, to, to_at, size, flags);
}

ssize_t copy_file_range(int fd, off64_t* at, int to, off64_t* to_at, size_t size, unsigned flags) {
    if (read_fails(fd, at != NULL ? *at : kAtFilePosition, &size)) return -1;
    return REAL(copy_file_range)(fd, at, to, to_at, size, flags);
}

/// A page beyond the end of an empty file replaces the block: mincore finds it missing, and an access raises SIGBUS.
void* mmap(void* wanted, size_t size, int protection, int flags, int fd, off_t at) {
    char* const mapped = REAL(mmap)(wanted, size, protection, flags, fd, at);
    const Block* const block = mapped == MAP_FAILED ? NULL : file_of(fd).block;
    if (!touches(block, at, size)) return mapped;
    const int empty = memfd_create("unreadable", MFD_CLOEXEC);
    const long page_bytes = sysconf(_SC_PAGESIZE);
    char* const page = mapped + ((block->at - at) / page_bytes * page_bytes);
    if (REAL(mmap)(page, (size_t)page_bytes, protection, MAP_SHARED | MAP_FIXED, empty, 0) == MAP_FAILED) abort();
    close(empty);
    return mapped;
}
ALSO_AS(mmap, mmap64);

/// The C library has no function for cachestat, which counts the cached pages of a range.
long syscall(long number, ...) {
    long words[6];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < 6; ++i) words[i] = va_arg(arguments, long);
    va_end(arguments);
    const long result = REAL(syscall)(number, words[0], words[1], words[2], words[3], words[4], words[5]);
    if (number == kCachestat && result == 0) {
        const Block* const block = file_of((int)words[0]).block;
        const uint64_t* const range = (const uint64_t*)words[1];
        uint64_t* const cached = (uint64_t*)words[2];
        if (*cached > 0 && touches(block, (off_t)range[0], range[1] > 0 ? range[1] : SIZE_MAX)) *cached -= 1;
    }
    return result;
}

static ssize_t after_write(int fd, File before, off_t at, ssize_t written) {
    if (before.block == NULL || written <= 0) return written;
    if (at == kAtFilePosition) at = lseek(fd, 0, SEEK_CUR) - written;
    const off_t from = before.block->at, end = at + written;
    if (at <= from && (end >= from + kBlockBytes || end >= before.size)) before.block->is_bad = 0;
    return written;
}

#define WRITE(at, call)                          \
    const File before = file_of(fd); \
    return after_write(fd, before, at, call)

ssize_t write(int fd, const void* data, size_t size) { WRITE(kAtFilePosition, REAL(write)(fd, data, size)); }

ssize_t writev(int fd, const struct iovec* parts, int count) { WRITE(kAtFilePosition, REAL(writev)(fd, parts, count)); }

ssize_t pwrite(int fd, const void* data, size_t size, off_t at) { WRITE(at, REAL(pwrite)(fd, data, size, at)); }
ALSO_AS(pwrite, pwrite64);

ssize_t pwritev(int fd, const struct iovec* parts, int count, off_t at) {
    WRITE(at, REAL(pwritev)(fd, parts, count, at));
}

ssize_t pwritev2(int fd, const struct iovec* parts, int count, off_t at, int flags) {
    WRITE(at, REAL(pwritev2)(fd, parts, count, at, flags));
}

int ftruncate(int fd, off_t size) {
    const int result = REAL(ftruncate)(fd, size);
    if (result == 0) file_of(fd);  // which notices a block beyond the end
    return result;
}
ALSO_AS(ftruncate, ftruncate64);
