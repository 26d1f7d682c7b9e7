//go:build !linux && !darwin

package tcp

import "errors"

func (osSocket) Stats() (Stats, error) { return Stats{}, errors.ErrUnsupported }

func (osSocket) AwaitSendable(int) error { return nil }
