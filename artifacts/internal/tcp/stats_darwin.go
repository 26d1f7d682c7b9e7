package tcp

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// Stats leaves MinRTT unknown: macOS does not report it.
func (s osSocket) Stats() (stats tcpinfo.Stats, err error) {
	err = s.control(func(fd int) error {
		info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
		if err != nil {
			return os.NewSyscallError("getsockopt", err)
		}
		stats = tcpinfo.Stats{RTT: time.Duration(info.Srtt) * time.Millisecond, Packets: int64(info.Txpackets), Retransmitted: int64(info.Txretransmitpackets)}
		stats.Unacked = int64(info.Snd_sbbytes)
		return nil
	})
	return stats, err
}
