//go:build !linux

package tcp

import (
	"errors"
	"time"
)

func (osSocket) CongestionControl() (string, error)          { return "system", nil }
func (osSocket) SetCongestionControl(string) error           { return ErrMissing }
func (osSocket) SetMaxRetransmitTimeout(time.Duration) error { return errors.ErrUnsupported }
func (osSocket) SetUserTimeout(time.Duration) error          { return errors.ErrUnsupported }
