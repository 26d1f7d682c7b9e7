//go:build !linux && !darwin

package tcp

import (
	"errors"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

func (osSocket) Stats() (tcpinfo.Stats, error) { return tcpinfo.Stats{}, errors.ErrUnsupported }

func (osSocket) AwaitSendable(int) error { return nil }
