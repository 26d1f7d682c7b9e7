#!/usr/bin/env python3
"""Feeds ROS 2 diagnostics and topic rates to Starling: feed.py [--socket PATH] [/TOPIC ...] [STATUS:KEY ...]"""
import argparse, http.client, json, math, re, socket, time
import rclpy
from diagnostic_msgs.msg import DiagnosticArray
from rclpy.qos import qos_profile_sensor_data
from rclpy.utilities import remove_ros_args
from rosidl_runtime_py.utilities import get_message

parser = argparse.ArgumentParser(usage=__doc__)
parser.add_argument("--socket", default="/var/lib/starling/api.sock")
parser.add_argument("--every", type=float, default=5.0)
parser.add_argument("wanted", nargs="*")
args = parser.parse_args(remove_ros_args()[1:])
rclpy.init()
node = rclpy.create_node("starling_feed")
counts = {topic: 0 for topic in args.wanted if ":" not in topic}
values, levels, heard, last = {}, {}, set(), time.monotonic()


def metric(text):
    return re.sub(r"^(?=\d)", "_", re.sub(r"[^a-z0-9]+", "_", text.lower()).strip("_"))[:64]


def diagnose(array):
    for status in array.status:
        levels[status.name] = ord(status.level)  # a byte: 0 OK, 1 WARN, 2 ERROR, 3 STALE
        for pair in status.values:
            number = re.fullmatch(r"\s*([-+]?\d*\.?\d+(?:[eE][-+]?\d+)?)[^\d,.]*", pair.value)  # "61.5 C"
            if number and f"{status.name}:{pair.key}" in args.wanted and math.isfinite(float(number[1])):
                values[metric(f"{status.name} {pair.key}")] = float(number[1])


def send():
    global last
    seconds, last = time.monotonic() - last, time.monotonic()
    there = dict(node.get_topic_names_and_types())  # a topic that nobody publishes has the rate 0
    values.update({metric(t + " hz"): counts[t] / seconds for t in counts if t in heard or t not in there})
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
        node.get_logger().warning(f"Starling does not answer at {args.socket}: {why}")
    link.close(), values.clear(), levels.clear(), counts.update(dict.fromkeys(counts, 0))
    for topic in (counts.keys() & there.keys()) - heard:
        heard.add(topic)
        count = lambda t: lambda _: counts.update({t: counts[t] + 1})
        node.create_subscription(get_message(there[topic][0]), topic, count(topic), qos_profile_sensor_data, raw=True)


node.create_subscription(DiagnosticArray, "/diagnostics", diagnose, 50)
node.create_timer(args.every, send)
rclpy.spin(node)
