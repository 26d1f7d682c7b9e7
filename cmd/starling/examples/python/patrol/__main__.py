"""Simulates a patrol, and keeps its count of rounds across updates."""

import os
import pathlib
import signal
import sys
import time

data = pathlib.Path(os.environ["STARLING_DATA"])  # persists across releases
rounds_file = data / "rounds"
health = data / "health"  # robot.yaml: probes: [{name: patrol, file: health, contains: ok, max_age: 10s}]


def stop(*_):
    print("received SIGTERM: stopping the robot", flush=True)
    sys.exit(0)


signal.signal(signal.SIGTERM, stop)  # sent before each update; SIGKILL follows after 10 seconds
rounds = int(rounds_file.read_text()) if rounds_file.exists() else 0
print(f"patrol {os.environ['STARLING_VERSION']} starting at round {rounds}", flush=True)
while True:
    rounds += 1
    rounds_file.write_text(str(rounds))
    health.write_text("ok")
    time.sleep(1)
