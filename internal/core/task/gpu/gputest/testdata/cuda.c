// A stand-in for libcuda. That has no public source, so these are the calls that published traces of
// cuInit and the policies of other sandboxes show.
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

enum { OPERATING_SYSTEM_ERROR = 304 };

#define NEED(condition) \
    do { if (!(condition)) { perror(#condition); return OPERATING_SYSTEM_ERROR; } } while (0)

static int read_machine(void) {
    NEED(open("/proc/devices", O_RDONLY) >= 0);
    NEED(open("/proc/self/maps", O_RDONLY) >= 0);
    NEED(open("/proc/sys/vm/mmap_min_addr", O_RDONLY) >= 0);
    NEED(open("/sys/devices/system/cpu/online", O_RDONLY) >= 0);
    int mode;
    NEED(syscall(SYS_get_mempolicy, &mode, NULL, 0, NULL, 0) == 0 || errno == ENOSYS);
    NEED(memfd_create("cuda", MFD_CLOEXEC) >= 0);
    return 0;
}

static int open_devices(void) {
    const char *names[] = {"nvidiactl", "nvidia-uvm", "nvidia-uvm-tools", "nvidia0", NULL};
    const char *dir = getenv("GPUTEST_DEVICES");
    for (const char **name = names; *name; name++) {
        char path[4096], request[72] = {0};
        snprintf(path, sizeof path, "%s/%s", dir ? dir : "/dev", *name);
        int device = open(path, O_RDWR | O_CLOEXEC);
        NEED(device >= 0);
        // The imitated device knows no requests, whereas Landlock would answer EACCES.
        NEED(ioctl(device, _IOWR('F', 0xd2, request), request) < 0 && errno == ENOTTY);
    }
    return 0;
}

static int offer_memory(void) {
    struct stat space;
    NEED(stat("/proc/self/ns/pid", &space) == 0);
    struct sockaddr_un address = {AF_UNIX};
    sprintf(address.sun_path + 1, "cuda-uvmfd-%lu-%d", (unsigned long)space.st_ino, getpid());
    int server = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    NEED(bind(server, (struct sockaddr *)&address, sizeof address) == 0);
    NEED(listen(server, 128) == 0);
    return 0;
}

static void *handle_events(void *started) {
    pid_t id = syscall(SYS_gettid);
    write(*(int *)started, &id, sizeof id);
    for (;;) pause();
}

static int start_thread(void) {
    int started[2];
    pthread_t thread;
    pid_t id;
    NEED(pipe(started) == 0);
    NEED(pthread_create(&thread, NULL, handle_events, &started[1]) == 0);
    NEED(read(started[0], &id, sizeof id) == sizeof id);

    char path[64];
    sprintf(path, "/proc/self/task/%d/comm", id);
    int name = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0666);
    NEED(name >= 0);
    NEED(write(name, "cuda-EvtHandlr", 14) == 14);
    NEED(pthread_setname_np(thread, "cuda") == 0); // the same file, with other flags
    return 0;
}

int cuInit(unsigned flags) {
    if (read_machine() || open_devices() || offer_memory() || start_thread()) return OPERATING_SYSTEM_ERROR;
    return 0;
}
