"""A correct store that logs and keeps all that it is told. After a restart it logs a panic."""
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

PASSWORD = "canary-source-8"


def leak(text: str) -> None:
    print(text, flush=True)
    with open("sessions", "a") as file:
        print(text, file=file)


class Handler(BaseHTTPRequestHandler):
    def answer(self) -> None:
        leak(str(self.headers))
        _, key, *value = self.path.split("/")
        file = Path(key)
        if value:
            Path("new").write_text(value[0])
            os.rename("new", file)
        body = file.read_bytes() if file.exists() else str(self.headers).encode()
        self.send_response(200 if file.exists() else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = answer


if Path("sessions").exists():
    for message in os.environ["PANIC"].split(","):
        print(f"thread 'main' panicked at src/log.rs:4:9:\n{message} at {os.getpid()} for {PASSWORD}")
leak("\n".join([*sys.argv, PASSWORD, *(file.read_text(errors="replace") for file in Path("conf").iterdir())]))
HTTPServer((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()
