/* Hands every sync to disk.py, for a process that is started with this library in LD_PRELOAD.
 *
 * fsync and fdatasync send the file's path to the Unix socket that POWER_CUT_DISK names, and return once it answers. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int report(int file) {
    char link[64], path[4096], answer;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "%s", getenv("POWER_CUT_DISK"));
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, sizeof path);
    int disk = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    int is_synced = length > 0 && connect(disk, (struct sockaddr *)&address, sizeof address) == 0 &&
                    send(disk, path, length, MSG_NOSIGNAL) == length && recv(disk, &answer, 1, 0) == 1;
    close(disk);
    if (is_synced) return 0;
    errno = EIO;
    return -1;
}

int fsync(int file) { return report(file); }
int fdatasync(int file) { return report(file); }
