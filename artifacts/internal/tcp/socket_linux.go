package tcp

import (
	"errors"
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// optionRTOMax is TCP_RTO_MAX_MS, which Linux has from 6.15 on.
const optionRTOMax = 44

func (s osSocket) Stats() (stats tcpinfo.Stats, err error) {
	err = s.control(func(fd int) error {
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return os.NewSyscallError("getsockopt", err)
		}
		stats = tcpinfo.Stats{RTT: time.Duration(info.Rtt) * time.Microsecond, Packets: int64(info.Data_segs_out), Retransmitted: int64(info.Total_retrans)}
		stats.Unsent = int64(info.Notsent_bytes)
		stats.Unacked = stats.Unsent + int64(info.Unacked-info.Sacked)*int64(info.Snd_mss)
		if info.Min_rtt != math.MaxUint32 { // no sample yet
			stats.MinRTT = time.Duration(info.Min_rtt) * time.Microsecond
		}
		return nil
	})
	return stats, err
}

func (s osSocket) CongestionControl() (name string, err error) {
	err = s.control(func(fd int) (err error) {
		name, err = unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		return os.NewSyscallError("getsockopt", err)
	})
	return name, err
}

func (s osSocket) SetCongestionControl(name string) error {
	err := s.control(func(fd int) error {
		return os.NewSyscallError("setsockopt", unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, name))
	})
	switch {
	case errors.Is(err, unix.EPERM):
		return ErrDenied
	case errors.Is(err, unix.ENOENT):
		return ErrMissing
	}
	return err
}

func (s osSocket) SetMaxRetransmitTimeout(d time.Duration) error {
	return s.setMilliseconds(optionRTOMax, min(max(d, time.Second), 2*time.Minute)) // the kernel's range
}

func (s osSocket) SetUserTimeout(d time.Duration) error {
	return s.setMilliseconds(unix.TCP_USER_TIMEOUT, d)
}

func (s osSocket) setMilliseconds(option int, d time.Duration) error {
	return s.control(func(fd int) error {
		return os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, unix.IPPROTO_TCP, option, int(d.Milliseconds())))
	})
}
