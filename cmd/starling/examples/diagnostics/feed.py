#!/usr/bin/env python3
"""Feeds ROS 2 diagnostics and topic rates to Starling: feed.py [OPTIONS] [/TOPIC ...] [STATUS:KEY ...]"""
import argparse, http.client, json, re, socket, time
from fnmatch import fnmatchcase
import rclpy
from diagnostic_msgs.msg import DiagnosticArray, DiagnosticStatus
from rclpy.qos import qos_profile_sensor_data
from rclpy.utilities import remove_ros_args
from rosidl_runtime_py.utilities import get_message

parser = argparse.ArgumentParser(usage=__doc__)
parser.add_argument("--socket", default="/var/lib/starling/api.sock")
parser.add_argument("--every", type=float, default=5.0)
parser.add_argument("--diagnostics", default="/diagnostics", metavar="TOPIC", help="this robot's diagnostics topic")
parser.add_argument("--hardware-id", action="append", metavar="GLOB", help="use only these hardware IDs")
parser.add_argument("--name", action="append", metavar="GLOB", help="use only these status names")
parser.add_argument("wanted", nargs="*")
args = parser.parse_intermixed_args(remove_ros_args()[1:])
rclpy.init()
node = rclpy.create_node("starling_feed")
counts = {topic: 0 for topic in args.wanted if ":" not in topic}
values, levels, heard, last = {}, {}, set(), time.monotonic()
hardware: "dict[str, set[str]]" = {}  # hardware IDs by status name, in this period
warned: "set[str]" = set()


def metric(text):
    return re.sub(r"^(?=\d)", "_", re.sub(r"[^a-z0-9]+", "_", text.lower()).strip("_"))[:64]


def warn_once(text: str) -> None:
    if text not in warned:
        warned.add(text)
        node.get_logger().warning(text)


def is_own(status: DiagnosticStatus) -> bool:
    filters = (status.hardware_id, args.hardware_id), (status.name, args.name)
    return all(any(fnmatchcase(text, glob) for glob in globs) for text, globs in filters if globs)


def check_filters() -> None:
    if hardware and not levels:
        warn_once("no status matches --hardware-id and --name: check the patterns")
    for name, ids in hardware.items():
        if len(ids) > 1 and not args.hardware_id:
            warn_once(f"{name!r} has several hardware IDs: if robots share this ROS domain, "
                      "select this robot with --hardware-id or --diagnostics")
    hardware.clear()


def diagnose(array):
    for status in array.status:
        ids = hardware.setdefault(status.name, set())
        if not is_own(status):
            continue
        ids.update({status.hardware_id} - {""})
        levels[status.name] = ord(status.level)  # a byte: 0 OK, 1 WARN, 2 ERROR, 3 STALE
        for pair in status.values:
            number = re.fullmatch(r"(?i)\s*([-+]?(?:\d*\.?\d+(?:e[-+]?\d+)?|(?:nan|inf|infinity)\b))[^\d,.]*", pair.value)  # "61.5 C"
            if number and f"{status.name}:{pair.key}" in args.wanted:
                values[metric(f"{status.name} {pair.key}")] = float(number[1])


def send():
    global last
    seconds, last = time.monotonic() - last, time.monotonic()
    there = dict(node.get_topic_names_and_types())  # a topic that nobody publishes has the rate 0
    values.update({metric(t + " hz"): counts[t] / seconds for t in counts if t in heard or t not in there})
    check_filters()
    if levels:
        values.update(diagnostics_level=max(levels.values()), diagnostics_errors=sum(n >= 2 for n in levels.values()))
    link = http.client.HTTPConnection("localhost")
    try:
        link.sock = socket.socket(socket.AF_UNIX)
        link.sock.settimeout(2)
        link.sock.connect(args.socket)
        link.request("POST", "/v1/metrics", json.dumps({"values": values}))
        if (answer := link.getresponse()).status != 200:
            node.get_logger().warning(answer.read().decode())
    except (OSError, http.client.HTTPException) as why:
        node.get_logger().warning(f"cannot reach Starling at {args.socket}: {why}")
    link.close(), values.clear(), levels.clear(), counts.update(dict.fromkeys(counts, 0))
    for topic in (counts.keys() & there.keys()) - heard:
        heard.add(topic)
        count = lambda t: lambda _: counts.update({t: counts[t] + 1})
        node.create_subscription(get_message(there[topic][0]), topic, count(topic), qos_profile_sensor_data, raw=True)


node.create_subscription(DiagnosticArray, args.diagnostics, diagnose, 50)
node.create_timer(args.every, send)
rclpy.spin(node)
