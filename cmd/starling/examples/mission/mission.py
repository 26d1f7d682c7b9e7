#!/usr/bin/env python3
"""Drives missions, and holds the update lock during each. It needs only the standard library."""

import http.client
import json
import os
import pathlib
import socket
import time
from typing import Any


def lock(action: str) -> dict[str, Any]:
    """Sends hold, renew or release. The result has the key "code" if the node has refused."""
    node = http.client.HTTPConnection("localhost")
    with socket.socket(socket.AF_UNIX) as node.sock:
        node.sock.connect(os.environ["STARLING_SOCKET"])
        node.request("POST", "/v1/gate", json.dumps({"action": action, "owner": "mission", "seconds": 60}))
        return dict(json.load(node.getresponse()))


def mission(seconds: int) -> None:
    announced = False
    for _ in range(seconds):
        time.sleep(1)  # drive
        try:
            state = lock("renew")
        except (OSError, http.client.HTTPException):
            continue  # the node is restarting, and a hold does not expire meanwhile
        if "code" in state:
            print("the hold is lost: stopping")
            return
        if state.get("update_waiting") and not announced:
            print("an update is waiting")
            announced = True


def main() -> None:
    seconds = int(os.environ["MISSION_SECONDS"])  # a setting
    pathlib.Path(os.environ["STARLING_DATA"], "ready").write_text("ready\n")  # passes the probe
    while True:
        try:
            if "code" not in lock("hold"):
                print("mission started")
                mission(seconds)
                lock("release")
        except (OSError, http.client.HTTPException) as error:
            print("cannot reach the node:", error)
        time.sleep(10)  # parked, so the robot may update


if __name__ == "__main__":
    main()
