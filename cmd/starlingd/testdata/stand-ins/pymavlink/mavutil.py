"""A stand-in for pymavlink, which Debian does not package. It reads one frame per UDP datagram.

A frame that is not a MAVLink 2 heartbeat is bad data. Checksums are not verified.
"""
import socket


class mavlink:
    MAV_COMP_ID_AUTOPILOT1 = 1
    MAV_TYPE_GCS = 6
    MAV_AUTOPILOT_INVALID = 8
    MAV_MODE_FLAG_SAFETY_ARMED = 128


class Message:
    def __init__(self, frame: bytes) -> None:
        self.frame = frame
        if self.get_type() == "HEARTBEAT":
            self.type, self.autopilot, self.base_mode = frame[14:17]

    def get_type(self) -> str:
        return "HEARTBEAT" if len(self.frame) == 21 and self.frame[0] == 0xFD else "BAD_DATA"

    def get_srcSystem(self) -> int:
        return self.frame[5]

    def get_srcComponent(self) -> int:
        return self.frame[6]


class mavlink_connection:
    def __init__(self, device: str, *, autoreconnect: bool = False) -> None:
        scheme, host, port = device.split(":")
        assert scheme == "udpin"
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((host, int(port)))

    def recv_match(self, *, type: "list[str]", blocking: bool) -> Message:
        assert blocking
        while (message := Message(self.socket.recv(300))).get_type() not in type:
            pass
        return message
