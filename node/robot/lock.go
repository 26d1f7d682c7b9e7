package robot

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// lease is how long the update lock stays held after the program has died.
	lease = time.Minute
	// renewInterval leaves time for several attempts while the node restarts.
	renewInterval = lease / 6
)

// The values of Error.Cause.Code and Error.Code that this file tests.
const (
	causeLeaseLost = "lease_lost"
	codeUsage      = "usage"
)

// ErrHoldLost means that a hold has expired or was released by a person, so the robot may have begun an update.
var ErrHoldLost = errors.New("starling: the hold of the update lock was lost")

// HoldUpdateLock is like [Robot.Hold], but returns only the hold's method Release.
func (r *Robot) HoldUpdateLock(ctx context.Context, reason string) (release func() error, err error) {
	h, err := r.Hold(ctx, reason)
	if err != nil {
		return nil, err
	}
	return h.Release, nil
}

// A Hold is one hold of the update lock.
type Hold struct {
	robot         *Robot
	owner, reason string
	lost          chan struct{}
	markLost      func()
	waiting       atomic.Bool
	release       func() error
}

// Hold keeps new releases and settings from restarting the program until the hold is released. Status shows
// the reason. ctx limits only this call. Up to 16 holds can exist at once. The lock is not a safety function:
// it does not stop a switch that has already begun.
//
// The hold is renewed in the background, and expires a minute after the program has died. It does not expire
// while the node is stopped.
//
// With starlingd, the release's starling-release.yaml or robot.yaml must set "gate: {mode: hold}". An
// embedded node does that by default.
func (r *Robot) Hold(ctx context.Context, reason string) (*Hold, error) {
	h := &Hold{robot: r, owner: "program-" + strings.ToLower(rand.Text()[:8]), reason: reason, lost: make(chan struct{})}
	h.markLost = sync.OnceFunc(func() { close(h.lost) })
	if err := h.send(ctx, "hold", 0); err != nil {
		return nil, err
	}
	background := context.WithoutCancel(ctx)
	renewing, stop := context.WithCancel(background)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		h.keep(renewing)
	}()
	h.release = sync.OnceValue(func() error {
		stop()
		<-ended
		if isLost(h.send(background, "renew", 0)) { // any other error recurs in the next request
			h.markLost()
		}
		err := h.send(background, "release", 0)
		select {
		case <-h.lost:
			return errors.Join(ErrHoldLost, err)
		default:
			return err
		}
	})
	return h, nil
}

// Lost returns a channel that is closed as soon as the node reports that the hold has ended, for example because
// the program was suspended for a minute. The hold is then taken again, but an update may have begun.
func (h *Hold) Lost() <-chan struct{} { return h.lost }

// UpdateWaiting reports whether a release or new settings wait for the lock. [Robot.Watch] reports that too.
func (h *Hold) UpdateWaiting() bool { return h.waiting.Load() }

// Release ends the hold. The error wraps [ErrHoldLost] if the hold was lost meanwhile.
func (h *Hold) Release() error { return h.release() }

// keep renews the hold until ctx ends. The node delays its response until something changes.
func (h *Hold) keep(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		err := h.send(ctx, "renew", renewInterval)
		refusal, refused := errors.AsType[*Error](err)
		switch {
		case isLost(err):
			h.markLost()
			err = h.send(ctx, "hold", 0)
		case refused && refusal.Code == codeUsage:
			h.keepWithOlderNode(ctx)
		}
		if err != nil || time.Since(began) < retryInterval { // a node that shuts down responds at once
			pause(ctx, retryInterval)
		}
	}
}

// keepWithOlderNode renews the hold once on a node that lacks the action "renew". Such a node only lists its holds.
func (h *Hold) keepWithOlderNode(ctx context.Context) {
	var lock struct{ Leases []struct{ Owner string } }
	if err := h.robot.call(ctx, "/v1/gate?component="+h.robot.component, nil, &lock); err != nil {
		return
	}
	held := false
	for _, l := range lock.Leases {
		held = held || strings.HasSuffix(l.Owner, h.owner)
	}
	if !held {
		h.markLost()
	}
	if h.send(ctx, "hold", 0) == nil {
		pause(ctx, renewInterval)
	}
}

// send sends an action for this hold. The node may delay its response for the time wait.
func (h *Hold) send(ctx context.Context, action string, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, wait+renewInterval)
	defer cancel()
	request := map[string]any{"component": h.robot.component, "action": action, "owner": h.owner, "seconds": lease.Seconds(), "reason": h.reason}
	if wait > 0 {
		request["wait"] = wait.Seconds()
	}
	var lock struct {
		UpdateWaiting bool `json:"update_waiting"`
	}
	if err := h.robot.call(ctx, "/v1/gate", request, &lock); err != nil {
		return err
	}
	h.waiting.Store(lock.UpdateWaiting)
	return nil
}

func isLost(err error) bool {
	refusal, refused := errors.AsType[*Error](err)
	return refused && refusal.Cause.Code == causeLeaseLost
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
