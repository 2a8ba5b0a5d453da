"""Makes random calls as changing users, and prints a checksum of the results of each round.

`calls.txt` is the output of the real Linux. To renew it, run this script as root, with an empty folder
on ext4 and the number of rounds. Of `fs.protected_*`, only `hardlinks` must be 1.
`-v` prints each result.
"""

import ctypes, errno, os, random, signal, socket, stat, struct, sys, zlib

libc = ctypes.CDLL(None, use_errno=True)
DOCKER_CAPABILITIES = 0xA80425FB
CAPSET, PRCTL, SEMGET, SEMCTL = 126, 157, 64, 66
KEEPCAPS, CAPBSET_DROP, SECUREBITS, AMBIENT = 8, 24, 28, 47
IPC_RMID, IPC_SET, IPC_STAT = range(3)
PATHS = ["a", "b", "f", "a/f", "b/f", "a/d", "a/d/f", "a/new", "b/new", "link/f", "a/../f"]
MODES = [0o777, 0o755, 0o775, 0o750, 0o700, 0o711, 0o1777, 0o644, 0o666, 0o070, 0]
OPEN_FLAGS = [os.O_RDONLY, os.O_RDWR, os.O_WRONLY | os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_NOATIME]
STATUS_KEYS = ("Uid", "Gid", "Groups", "Cap", "NoNewPrivs")
pick, results = random.choice, []


def record(function, *arguments):
    try:
        result = function(*arguments)
    except OSError as error:
        result = errno.errorcode[error.errno]
    results.append(f"{function.__name__}{arguments} = {result}")


def call(*words):
    words = [ctypes.c_long(word) if isinstance(word, int) else word for word in (*words, 0, 0, 0)]
    if (result := libc.syscall(*words)) < 0:
        raise OSError(ctypes.get_errno(), "")
    return result


def capset(*sets):
    call(CAPSET, struct.pack("II", 0x20080522, 0), struct.pack("6I", *sets, 0, 0, 0))


def status():
    return [line for line in open("/proc/self/status") if line.startswith(STATUS_KEYS)]


def status_after_exec():
    reader, writer = os.pipe()
    command = ["/bin/cat", "/proc/self/status"]
    child = os.posix_spawn(command[0], command, {}, file_actions=[(os.POSIX_SPAWN_DUP2, writer, 1)])
    os.close(writer)
    lines = [line for line in open(reader) if line.startswith(STATUS_KEYS)]
    return lines, os.waitid(os.P_PID, child, os.WEXITED).si_uid


def owner(path):
    file = os.lstat(path)
    return stat.filemode(file.st_mode), file.st_uid, file.st_gid


def open_file(path, flags):
    os.close(os.open(path, flags, 0o664))


def use_socket(method, path):
    with socket.socket(socket.AF_UNIX) as unix:
        getattr(unix, method)(path)


def peer():
    one, _other = socket.socketpair()
    return struct.unpack("3I", one.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1:]


def signal_self_and_parent():
    os.kill(os.getpid(), signal.SIGUSR1)
    return signal.sigwaitinfo([signal.SIGUSR1]).si_uid, os.kill(os.getppid(), 0)


def control_semaphores(command, user):
    data = ctypes.create_string_buffer(struct.pack("6I", 0, user, 1, 0, 0, 0o600), 128)
    call(SEMCTL, semaphores, 0, command, data)
    return struct.unpack_from("6I", data)


def ids(count):
    return [pick([-1, 0, 1, 2]) for _ in range(count)]


def change_credentials():
    sets = [pick([0, DOCKER_CAPABILITIES, DOCKER_CAPABILITIES, 0xC2]) for _ in range(3)]
    record(*pick([
        (pick([os.setuid, os.setgid, libc.setfsuid, libc.setfsgid]), *ids(1)),
        (pick([os.setreuid, os.setreuid, os.setregid]), *ids(2)),
        (pick([os.setresuid, os.setresuid, os.setresgid]), *ids(3)),
        (os.setgroups, pick([[], [2, 1], [2]])),
        (capset, *sets),
        (call, PRCTL, *pick([(KEEPCAPS, 1), (CAPBSET_DROP, 1), (AMBIENT, 2, 1), (SECUREBITS, pick([1, 4, 48]))])),
    ]))
    for query in (status, os.getresuid, os.getegid, os.getgroups, peer, signal_self_and_parent):
        record(query)
    record(control_semaphores, pick([IPC_SET, IPC_STAT]), pick([0, 1]))


def use_file():
    path = pick(PATHS)
    record(*pick([
        (open_file, path, pick(OPEN_FLAGS)),
        (pick([os.mkdir, os.rmdir, os.unlink, os.utime]), path),
        (os.access, path, random.randrange(8)),
        (os.chown, path, *ids(2)),
        (os.chmod, path, pick(MODES)),
        (pick([os.rename, os.link]), pick(PATHS), path),
        pick([(os.utime, path, (1, 1)), (os.truncate, path, 0), (use_socket, pick(["bind", "connect"]), path)]),
    ]))
    record(owner, path)


def play(number):
    random.seed(number)
    os.mkdir(f"round-{number}")
    os.chdir(f"round-{number}")
    os.makedirs("a/d")
    os.mkdir("b")
    os.symlink("a/d", "link")
    for path in ["f", "a/f", "b/f", "a/d/f", "a/d", "a", "b"]:
        if path.endswith("f"):
            open_file(path, os.O_CREAT)
        os.chown(path, *ids(2))
        os.chmod(path, pick(MODES) | (stat.S_ISGID if path == "b" else 0))
    for _ in range(6):
        change_credentials()
        for _ in range(6):
            use_file()
    record(status_after_exec)
    text = "\n".join(results)
    print(text if "-v" in sys.argv else f"> {number} {zlib.crc32(text.encode()):08x}", flush=True)


for capability in range(41):
    if not DOCKER_CAPABILITIES >> capability & 1:
        call(PRCTL, CAPBSET_DROP, capability)
capset(DOCKER_CAPABILITIES, DOCKER_CAPABILITIES, 0)
os.setgroups([0])
os.umask(0)
os.chdir(sys.argv[1])
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
for number in range(int(sys.argv[2])):
    semaphores = call(SEMGET, 0, 1, 0o600)
    if os.fork() == 0:
        play(number)
        os._exit(0)
    assert os.wait()[1] == 0
    call(SEMCTL, semaphores, 0, IPC_RMID)
