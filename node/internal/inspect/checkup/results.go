// Package checkup takes the measurements of "starling doctor": the ports, MTU, link and clock offset
// between this node and other members, and the state of a machine. It also checks whether members
// can download from this node. The command interprets the measurements, which keeps starlingd small.
package checkup

import (
	"errors"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/model"
)

// resultOf classifies the error of a probe.
func resultOf(err error) model.CheckupResult {
	switch {
	case err == nil, errors.Is(err, p2p.ErrRefused): // an older build has declined the probe
		return model.CheckupOK
	case errors.Is(err, p2p.ErrWrongKey):
		return model.CheckupWrongKey
	case errors.Is(err, syscall.ECONNREFUSED):
		return model.CheckupRefused
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH), errors.Is(err, p2p.ErrNoAddress):
		return model.CheckupNoRoute
	}
	return model.CheckupTimeout
}
