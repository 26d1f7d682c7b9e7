"""Operates Starling's update lock in mode "permit". The examples in this directory share it.

Only a new "safe" message renews the short permit. The lock therefore closes by itself if the
messages stop, or if this process hangs or crashes.
"""
import argparse
import http.client
import json
import signal
import socket
import sys
import time
from contextlib import closing

REPEAT_INTERVAL = 0.5  # seconds between identical requests, so that a fast feed causes no load


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--socket", default="/var/lib/starling/api.sock", help="the node's API")
    parser.add_argument("--component", action="append", help="repeatable; default: the only one")
    parser.add_argument("--seconds", type=float, default=5, help="length of a permit; default: 5")


class Permit:
    """A context manager that releases the permit on exit, also after SIGTERM."""

    def __init__(self, owner: str, args: argparse.Namespace) -> None:
        self.owner, self.args = owner, args
        self.reason, self.logged, self.repeat_at = "", "", 0.0

    def __enter__(self) -> "Permit":
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
        return self

    def __exit__(self, *_: object) -> None:
        self.update(False, "this program is exiting")

    def update(self, safe: bool, reason: str) -> None:
        """Renews the permit if safe is true, and otherwise releases it. Logs each change."""
        reason = f"{'unlocked' if safe else 'locked'}: {reason}"
        if reason == self.reason and time.monotonic() < self.repeat_at:
            return
        errors = []
        for component in self.args.component or [""]:
            try:
                self.request("permit" if safe else "release", component)
            except (OSError, ValueError, http.client.HTTPException) as error:
                errors.append(f"error: cannot set the update lock at {self.args.socket}: {error}")
        self.reason, self.repeat_at = reason, time.monotonic() + REPEAT_INTERVAL
        line = "\n".join(errors) or reason
        if line != self.logged:
            self.logged = line
            print(line, flush=True)

    def request(self, action: str, component: str) -> None:
        body = dict(action=action, component=component, owner=self.owner, seconds=self.args.seconds)
        with closing(http.client.HTTPConnection("localhost")) as api:
            api.sock = socket.socket(socket.AF_UNIX)
            api.sock.settimeout(self.args.seconds)
            api.sock.connect(self.args.socket)
            api.request("POST", "/v1/gate", json.dumps(body))
            response = api.getresponse()
            result = json.load(response)
        if response.status != 200:
            raise ValueError(result["reason"])
        if result["mode"] != "permit":
            raise ValueError(f"set gate.mode of {result['component']} to permit in robot.yaml")
        if action == "release" and result["open"]:
            raise ValueError(f"the permit of {result['leases'][0]['owner']} keeps it unlocked")
