"""Permits Starling updates only while a MAVLink autopilot reports that it is disarmed."""
import argparse

from pymavlink import mavutil

from permit import Permit, add_arguments

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--connect", required=True, help="for example, udpin:127.0.0.1:14551")
parser.add_argument("--system", required=True, type=int, help="the system ID of this vehicle")
add_arguments(parser)
args = parser.parse_args()
mavlink = mavutil.mavlink

with Permit("mavlink", args) as permit:
    link = mavutil.mavlink_connection(args.connect, autoreconnect=True)
    permit.update(False, f"waiting for a heartbeat from system {args.system} on {args.connect}")
    while True:
        message = link.recv_match(type=["HEARTBEAT", "BAD_DATA"], blocking=True)
        if message.get_type() == "BAD_DATA":
            permit.update(False, "received invalid MAVLink data")
        # Ground stations, cameras, gimbals and other vehicles also send "disarmed" heartbeats.
        elif (
            message.get_srcSystem() == args.system
            and message.get_srcComponent() == mavlink.MAV_COMP_ID_AUTOPILOT1
            and message.autopilot != mavlink.MAV_AUTOPILOT_INVALID
            and message.type != mavlink.MAV_TYPE_GCS
        ):
            armed = bool(message.base_mode & mavlink.MAV_MODE_FLAG_SAFETY_ARMED)
            permit.update(not armed, f"the vehicle is {'armed' if armed else 'disarmed'}")
