// Starts CUDA, and then makes the calls with which NCCL connects its processes. Those are in NCCL's
// src/init.cc, src/misc/utils.cc, src/os/linux.cc and src/os/linux_ipcsocket.cc.
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define NEED(condition) do { if (!(condition)) { perror(#condition); exit(1); } } while (0)

enum { SEGMENT = 4096 };

static void prepare_process(void) {
    struct stat shm;
    struct rlimit files;
    cpu_set_t cores;
    NEED(open("/proc/sys/kernel/random/boot_id", O_RDONLY) >= 0);
    NEED(stat("/dev/shm", &shm) == 0);
    NEED(getrlimit(RLIMIT_NOFILE, &files) == 0);
    files.rlim_cur = files.rlim_max;
    NEED(setrlimit(RLIMIT_NOFILE, &files) == 0);
    NEED(sched_getaffinity(0, sizeof cores, &cores) == 0);
    NEED(sched_setaffinity(0, sizeof cores, &cores) == 0);
}

static struct sockaddr_in address_of(const char *interface) {
    struct ifaddrs *i;
    NEED(getifaddrs(&i) == 0);
    for (;; i = i->ifa_next) {
        NEED(i != NULL);
        int is_ipv4 = i->ifa_addr && i->ifa_addr->sa_family == AF_INET;
        if (is_ipv4 && strcmp(i->ifa_name, interface) == 0) return *(struct sockaddr_in *)i->ifa_addr;
    }
}

// Each process listens, and connects to the next of a ring. Without a next host, that is itself.
static void bootstrap(const char *next_host) {
    const char *interface = next_host ? getenv("NCCL_SOCKET_IFNAME") : "lo";
    NEED(interface != NULL);
    struct sockaddr_in address = address_of(interface + strspn(interface, "="));
    socklen_t size = sizeof address;
    address.sin_port = htons(next_host ? 7000 : 0);
    int server = socket(AF_INET, SOCK_STREAM, 0);
    NEED(bind(server, (struct sockaddr *)&address, size) == 0);
    NEED(getsockname(server, (struct sockaddr *)&address, &size) == 0);
    NEED(listen(server, 16) == 0);

    if (next_host) {
        struct hostent *host = gethostbyname(next_host);
        NEED(host != NULL);
        memcpy(&address.sin_addr, host->h_addr, sizeof address.sin_addr);
    }
    int next = socket(AF_INET, SOCK_STREAM, 0);
    while (connect(next, (struct sockaddr *)&address, size) != 0) {
        NEED(errno == ECONNREFUSED);
        usleep(10000);
    }
    int previous = accept(server, NULL, NULL);
    char token = 0;
    NEED(send(next, &token, 1, MSG_NOSIGNAL) == 1);
    NEED(recv(previous, &token, 1, 0) == 1);
}

static char *map(int file) {
    char *memory = mmap(NULL, SEGMENT, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    NEED(memory != MAP_FAILED);
    return memory;
}

static int bind_datagrams(struct sockaddr_un *address, int rank, const char *unique) {
    *address = (struct sockaddr_un){AF_UNIX};
    sprintf(address->sun_path + 1, "tmp/nccl-socket-%d-%s", rank, unique);
    int datagrams = socket(AF_UNIX, SOCK_DGRAM, 0);
    NEED(datagrams >= 0);
    NEED(bind(datagrams, (struct sockaddr *)address, sizeof *address) == 0);
    return datagrams;
}

// A peer opens a segment by its name, writes to it, and sends the descriptor back.
static void share_memory(void) {
    char path[] = "/dev/shm/nccl-XXXXXX";
    int segment = mkstemp(path);
    NEED(segment >= 0);
    NEED(fallocate(segment, 0, 0, SEGMENT) == 0);
    struct sockaddr_un first, second;
    int inbox = bind_datagrams(&first, 0, basename(path));

    char byte = 0;
    struct iovec data = {&byte, 1};
    struct { struct cmsghdr header; int file; } control = {{CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS}, -1};
    struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    if (fork() == 0) {
        control.file = open(path, O_RDWR);
        NEED(control.file >= 0);
        strcpy(map(control.file), "gradient");
        message.msg_name = &first;
        message.msg_namelen = sizeof first;
        NEED(sendmsg(bind_datagrams(&second, 1, basename(path)), &message, 0) == 1);
        exit(0);
    }
    int status;
    NEED(wait(&status) > 0 && status == 0);
    NEED(recvmsg(inbox, &message, 0) == 1);
    NEED(strcmp(map(control.file), "gradient") == 0);
    NEED(strcmp(map(segment), "gradient") == 0);
    NEED(unlink(path) == 0);
}

int main(int argc, char **argv) {
    setlinebuf(stdout);
    void *driver = dlopen("libcuda.so.1", RTLD_NOW);
    NEED(driver != NULL);
    int (*cuInit)(unsigned) = dlsym(driver, "cuInit");
    NEED(cuInit(0) == 0);
    puts("cuda");

    prepare_process();
    bootstrap(argv[1]);
    share_memory();
    puts("nccl");
}
