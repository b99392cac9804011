"""Runs of schism in several labs at once, for the scripts beside this file."""

import argparse
import json
import os
import subprocess
import tomllib
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent


def arguments(description: str | None, runs: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("only", nargs="*", help="only the names that begin with one of these")
    parser.add_argument("--schism", type=Path, default=ROOT / "target/release/schism")
    parser.add_argument("--runs", type=Path, default=ROOT / "runs" / runs)
    parser.add_argument("--labs", type=int, default=os.cpu_count(), help="how many labs run at once")
    return parser


def is_chosen(args: argparse.Namespace, name: str) -> bool:
    return not args.only or name.startswith(tuple(args.only))


def toml(path: Path) -> dict:
    return tomllib.loads(path.read_text())


def schism(args: argparse.Namespace, *words: object) -> subprocess.CompletedProcess:
    command = [str(word) for word in (args.schism, *words)]
    return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def verdict(run: Path) -> dict | None:
    """That of a run that came to its end."""
    file = run / "verdict.json"
    found = json.loads(file.read_text()) if file.exists() else None
    return None if found and found.get("cut-short") else found


def in_labs(args: argparse.Namespace, work: Callable[[Any], Any], jobs: Iterable) -> list:
    with ThreadPoolExecutor(args.labs) as labs:
        return list(labs.map(work, jobs))


def publish(page: str, name: str, head: list[str], rows: list[list[str]]) -> None:
    """Replaces the table between two comments of that name."""
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |" for row in (head, ["---"] * len(head), *rows)]
    before, rest = (ROOT / page).read_text().split(f"<!-- {name} -->")
    after = rest.split(f"<!-- /{name} -->")[1]
    (ROOT / page).write_text("\n".join([f"{before}<!-- {name} -->", *lines, f"<!-- /{name} -->{after}"]))
