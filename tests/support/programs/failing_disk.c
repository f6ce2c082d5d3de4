/* A disk that fails once, for a process that is started with this library in LD_PRELOAD.
 *
 * The next sync of SQLite's log fails if there is a file with the name in FAILING_DISK followed by "-reader" or "-writer",
 * for one who has the log open to read only, or to write. Like a real failure it is told once: the file is removed. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fails(int file) {
    char link[64], path[4096], order[4200];
    const char *disk = getenv("FAILING_DISK");
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, sizeof path);
    if (!disk || length < 4 || memcmp(path + length - 4, "-wal", 4)) return 0;
    int reads = (fcntl(file, F_GETFL) & O_ACCMODE) == O_RDONLY;
    snprintf(order, sizeof order, "%s-%s", disk, reads ? "reader" : "writer");
    return unlink(order) == 0;
}

static int sync_unless_it_fails(long call, int file) {
    if (fails(file)) {
        errno = EIO;
        return -1;
    }
    return (int)syscall(call, file);
}

int fsync(int file) { return sync_unless_it_fails(SYS_fsync, file); }
int fdatasync(int file) { return sync_unless_it_fails(SYS_fdatasync, file); }
