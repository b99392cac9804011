"""Makes each system call of the model's table, with random arguments. `NUMBERS` maps their names to their numbers."""

import contextlib
import ctypes
import json
import mmap
import os
import random
import struct
from collections.abc import Callable

NUMBERS: dict[str, int] = json.loads(os.environ["NUMBERS"])
HERE, FILES = -100, [b"f", b"f", b"g", b"h", b"d/f"]
libc = ctypes.CDLL(None, use_errno=True)
libc.syscall.restype = ctypes.c_long
rng = random.Random(0)
opened: list[int] = []
buffers: list[mmap.mmap] = []
log: list[str] = []


def call(name: str, *arguments: int | bytes) -> int:
    result = int(libc.syscall(NUMBERS[name], *(ctypes.c_long(one) if isinstance(one, int) else one for one in arguments)))
    if result == -1:
        raise OSError(ctypes.get_errno(), name)
    log.append(f"{name}{[one if isinstance(one, int) else one[:4] for one in arguments]}={result}")
    return result


def address(data: bytes) -> int:
    """That of an aligned copy."""
    buffers.append(mmap.mmap(-1, len(data), mmap.MAP_PRIVATE))
    buffers[-1].write(data)
    return ctypes.addressof(ctypes.c_char.from_buffer(buffers[-1]))


def kept(fd: int) -> int:
    opened.append(fd)
    return fd


def aio(*requests: tuple[int, int, bytes, int]) -> None:
    """Each request is a code, a descriptor, data and an offset."""
    context = ctypes.c_long()
    libc.syscall(NUMBERS["io_setup"], 8, ctypes.byref(context))
    blocks = [address(struct.pack("16xH2xIQQq16x", code, fd, address(data) if data else 0, len(data), at)) for code, fd, data, at in requests]
    count = call("io_submit", context.value, len(blocks), struct.pack(f"{len(blocks)}Q", *blocks))
    call("io_getevents", context.value, count, count, address(bytes(32 * count)), 0)


def ring_write(fd: int, data: bytes) -> None:
    """Writes through io_uring."""
    parameters = address(bytes(120))
    ring = call("io_uring_setup", 1, parameters)
    tail = struct.unpack("30I", ctypes.string_at(parameters, 120))[11]
    queue, entries = (call("mmap", 0, 64, 3, mmap.MAP_SHARED, ring, offset) for offset in (0, 0x10000000))
    ctypes.memmove(entries, struct.pack("B3xiqQI36x", 23, fd, -1, address(data), len(data)), 64)
    ctypes.memset(queue + tail, 1, 1)
    call("io_uring_enter", ring, 1, 1, 1, 0, 0)


def make(name: str) -> None:
    path, other, directory = rng.choice(FILES), rng.choice([*FILES, b"n", b"o"]), rng.choice([b"d", b"e", b"m"])
    at, size, mode = rng.randrange(14000), rng.randrange(1, 9000), rng.choice([0o600, 0o640, 0o755])
    data = bytes([rng.randrange(97, 123)]) * size
    vector, attribute = struct.pack("4Q", address(data), size, address(data), 1), (b"user.a", data, 1, 0)
    creates = os.O_RDWR | rng.choice([os.O_CREAT, os.O_TRUNC])

    def fd(*flags: int) -> int:
        new = kept(call("openat", HERE, path, os.O_RDWR | os.O_CREAT | rng.choice([0, *flags]), 0o644))
        os.lseek(new, at, 0)
        return new

    def writer() -> int:
        return fd(0, os.O_APPEND, os.O_APPEND, os.O_APPEND, os.O_DSYNC, os.O_SYNC | os.O_APPEND)

    def source() -> int:
        return kept(os.open("source", os.O_RDONLY))

    def pipe() -> int:
        out, into = map(kept, os.pipe())
        os.write(into, data)
        return out

    def store() -> None:
        file, protects = fd(), "protect" in name
        length = os.fstat(file).st_size
        start = call("mmap", 0, length, 1 if protects else 3, mmap.MAP_SHARED, file, 0)
        if protects:
            call(name, start, length, 3, -1)
        ctypes.memmove(start + at % length, data, min(size, length - at % length))
        if name == "msync":
            call(name, start, rng.randrange(length), 4)

    def direct() -> None:
        file = fd()
        call("fcntl", file, 4, os.O_DIRECT)
        call("pwrite64", file, address(data[:1] * 4096), 4096, at & ~4095)

    def unnamed() -> bytes:
        file = kept(os.open(".", os.O_TMPFILE | os.O_RDWR, 0o644))
        call("write", file, data, size)
        return b"/proc/self/fd/%d" % file

    def sync() -> int:
        return rng.choice([fd, fd, lambda: kept(os.open(".", os.O_RDONLY)), lambda: 999])()

    recipes: dict[str, Callable[[], tuple[int | bytes, ...] | None]] = {
        "write": lambda: (writer(), data, size),
        "pwrite64": lambda: (writer(), data, size, at),
        "writev": lambda: (writer(), vector, 2),
        "pwritev pwritev2": lambda: (writer(), vector, 2, at, 0, rng.choice([0, os.RWF_DSYNC, os.RWF_APPEND])),
        "sendfile": lambda: (fd(), source(), 0, size),
        "splice": lambda: (pipe(), 0, fd(), 0, size, 0),
        "copy_file_range": lambda: (source(), 0, fd(), address(struct.pack("q", size)), size, 0),
        "io_submit": lambda: aio((1, fd(), data, at), rng.choice([(1, fd(), data, at + size), (3, fd(), b"", 0)])),
        "mmap mprotect pkey_mprotect msync": store,
        "fcntl": direct,
        "fsync fdatasync sync": lambda: (sync(),),
        "syncfs": lambda: (kept(os.open(rng.choice([".", "/proc"]), os.O_RDONLY)),),
        "sync_file_range": lambda: (fd(), at, rng.choice([0, size]), rng.choice([2, 7])),
        "truncate": lambda: (path, at),
        "ftruncate": lambda: (fd(), rng.choice([0, at])),
        "fallocate": lambda: (fd(), rng.choice([0, 1, 3, 16, 17]), at, size),
        "open": lambda: (other, creates, mode),
        "openat": lambda: (HERE, other, creates, mode),
        "openat2": lambda: (HERE, other, struct.pack("3Q", creates | os.O_CREAT, mode, 0), 24),
        "creat mknod chmod": lambda: (other, mode, 0),
        "mknodat fchmodat fchmodat2": lambda: (HERE, other, mode, 0),
        "mkdir rmdir": lambda: (directory, 0o755),
        "mkdirat": lambda: (HERE, directory, 0o755),
        "link rename": lambda: (path, other),
        "linkat": lambda: (HERE, unnamed(), HERE, other, 0x400),
        "symlink": lambda: (path, b"s"),
        "symlinkat": lambda: (path, HERE, b"s"),
        "unlink": lambda: (rng.choice([path, b"s"]),),
        "unlinkat": lambda: (HERE, path, 0),
        "renameat": lambda: rng.choice([(HERE, path, HERE, other), (HERE, b"d", HERE, directory)]),
        "renameat2": lambda: (HERE, path, HERE, other, rng.randrange(3)),
        "fchmod": lambda: (fd(), mode),
        "chown lchown": lambda: (path, size, size),
        "fchown": lambda: (fd(), size, size),
        "fchownat": lambda: (HERE, path, size, size, 0),
        "utime utimes": lambda: (path, 0),
        "utimensat futimesat": lambda: (fd(), 0, 0, 0),
        "setxattr lsetxattr removexattr lremovexattr": lambda: (path, *attribute),
        "fsetxattr fremovexattr": lambda: (fd(), *attribute),
        "setxattrat removexattrat": lambda: (HERE, path, 0, b"user.a", struct.pack("QII", address(data), 1, 0), 16),
    }
    [recipe] = [recipe for names, recipe in recipes.items() if name in names.split()]
    try:
        if arguments := recipe():
            call(name, *arguments)
    finally:
        while opened:
            os.close(opened.pop())


def program(seed: int, names: list[str]) -> None:
    """Each call has its turn among the seeds. Writes, syncs and renames come most often."""
    rng.seed(seed)
    own = names[seed % len(names)]
    common = ["write", "write", "pwrite64", "fsync", "fdatasync", "renameat2", "fallocate", "ftruncate", "sync_file_range", "msync"]
    # sync waits for all disks of the machine.
    others = [name for name in names if name != "sync"]
    for turn in range(rng.randrange(4, 16)):
        with contextlib.suppress(OSError):
            make(rng.choice(rng.choice([common, others])))
        for _ in range(20 if turn == 2 else 0):
            with contextlib.suppress(OSError):
                make(own)
                break
