"""One node that replaces its state file at each write. Its argument names a habit."""

import ctypes
import os
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

habit, lock, libc = sys.argv[1], threading.Lock(), ctypes.CDLL(None)


def replace(name: str, text: str) -> None:
    if "never-syncs" in habit:
        with open(name, "r+") as file:
            file.write(text)
            file.truncate()
        return
    with open(f"{name}.new", "w") as file:
        file.write(text)
        file.flush()
        if habit != "renames-unsynced":
            os.fsync(file)
    os.rename(file.name, name)
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


if habit == "renames-unsynced" or "needs-uring" in habit:
    os.chdir("/tmp")
if habit == "needs-reboot":
    Path("/run/store.lock").touch(exist_ok=False)
    Path("/dev/shm/store.lock").touch(exist_ok=False)
    Path(Path("/proc/sys/kernel/random/boot_id").read_text().strip()).touch(exist_ok=False)
if "needs-uring" in habit:
    # With IORING_SETUP_SQPOLL
    assert libc.syscall(425, 1, ctypes.create_string_buffer(bytes(8) + b"\2", 120)) >= 0
if habit == "needs-disk":
    Path("pages").write_bytes(b"abc")
    # FALLOC_FL_ZERO_RANGE
    assert libc.fallocate(os.open("pages", os.O_RDWR), 16, ctypes.c_long(1), ctypes.c_long(3)) == 0
    assert Path("pages").read_bytes() == b"a\0\0\0"
    # ramfs refuses O_DIRECT, as tmpfs did before Linux 6.6.
    subprocess.run("mountpoint -q /tmp/ram || { mkdir /tmp/ram && mount -t ramfs ram /tmp/ram; }", shell=True, check=True)
    os.open("/tmp/ram/pages", os.O_RDWR | os.O_CREAT | os.O_DIRECT)
Path("state").touch()
data = dict(line.split() for line in Path("state").read_text().split("\n")[:-1])


class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with lock:
            if body:
                data[self.path] = body.decode()
                replace("state", "".join(f"{key} {value}\n" for key, value in data.items()))
                if habit == "overflows" and len(data) == 30:
                    subprocess.run(["./tool", "overflow"], check=False)
            value = data.get(self.path, "")
        self.send_response(200 if value else 404)
        self.send_header("Content-Length", str(len(value)))
        self.end_headers()
        self.wfile.write(value.encode())

    do_PUT = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer.request_queue_size = 100
ThreadingHTTPServer(("", 7000), Handler).serve_forever()
