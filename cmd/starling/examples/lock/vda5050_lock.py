"""Permits Starling updates only while a VDA 5050 vehicle reports that it is online and idle.

The broker's credentials, if any, are read from MQTT_USERNAME and MQTT_PASSWORD.
"""
import argparse
import json
import os
from typing import Any

import paho.mqtt.client as mqtt

from permit import Permit, add_arguments

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--host", default="localhost", help="the MQTT broker; default: localhost")
parser.add_argument("--port", type=int, default=1883)
parser.add_argument("--vehicle", required=True, help="topic prefix, such as uagv/v2/acme/0007")
add_arguments(parser)
args = parser.parse_args()
if "+" in args.vehicle or "#" in args.vehicle:
    parser.error("--vehicle must name one vehicle, without wildcards")
permit = Permit("vda5050", args)
online = False


def why_busy(state: Any) -> str:
    """Returns why the vehicle must not update, or "" if it is idle."""
    if state["driving"] is not False:
        return "the vehicle is driving"
    if state["nodeStates"] != [] or state["edgeStates"] != []:
        return "the vehicle has an order"
    # VDA 5050 3.0 adds the second and the third array.
    actions = (state["actionStates"] + state.get("instantActionStates", [])
               + state.get("zoneActionStates", []))
    if any(action["actionStatus"] not in ("FINISHED", "FAILED") for action in actions):
        return "the vehicle has an unfinished action"
    if state["operatingMode"] != "AUTOMATIC":  # a person may move it at any time
        return f"the operating mode is {state['operatingMode']!r}"
    return ""


def on_message(_client: object, _data: object, message: mqtt.MQTTMessage) -> None:
    global online
    try:
        if message.topic.endswith("/connection"):  # retained; also carries the last will
            online = False  # in case the message is invalid
            connection = json.loads(message.payload)["connectionState"]
            online = connection == "ONLINE"
            permit.update(False, f"the vehicle's connection is {connection!r}")
        elif message.retain:  # stored by the broker, and of unknown age
            permit.update(False, "ignoring a retained state message")
        elif not online:
            permit.update(False, "the vehicle has not reported the connection state ONLINE")
        else:
            busy = why_busy(json.loads(message.payload))
            permit.update(not busy, busy or "the vehicle is idle")
    except (ValueError, KeyError, TypeError) as error:
        permit.update(False, f"invalid message on {message.topic}: {type(error).__name__}: {error}")


def on_connect(client: mqtt.Client, _data: object, _flags: object, code: Any, *_: object) -> None:
    if code != 0:
        permit.update(False, f"the broker refused the connection ({code}): check the credentials")
        return
    permit.update(False, f"waiting for messages on {args.vehicle}/state")
    client.subscribe([(f"{args.vehicle}/connection", 1), (f"{args.vehicle}/state", 1)])


def on_disconnect(*_: object) -> None:
    global online
    online = False
    permit.update(False, f"no connection to the broker at {args.host}:{args.port}")


with permit:
    on_disconnect()
    # paho-mqtt 2 needs a callback version. The session is clean, so no old messages are queued.
    version = [mqtt.CallbackAPIVersion.VERSION2] if hasattr(mqtt, "CallbackAPIVersion") else []
    client = mqtt.Client(*version)
    client.on_connect, client.on_disconnect = on_connect, on_disconnect
    client.on_message = on_message
    if "MQTT_USERNAME" in os.environ:
        client.username_pw_set(os.environ["MQTT_USERNAME"], os.environ.get("MQTT_PASSWORD"))
    client.reconnect_delay_set(max_delay=10)
    client.connect_async(args.host, args.port)
    client.loop_forever(retry_first_connection=True)
