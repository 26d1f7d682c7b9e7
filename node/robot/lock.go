package robot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

const (
	// lease is how long the update lock stays held after the program has died.
	lease = time.Minute
	// renewInterval leaves time for several attempts while the node restarts.
	renewInterval = lease / 6
)

// HoldUpdateLock keeps new releases and settings from restarting the program until release is called. Status
// shows the reason. ctx limits only this call. Up to 16 holds can exist at once. The lock is not a
// safety function: it does not stop a switch that has already begun.
//
// The hold is renewed in the background, and expires a minute after the program has died. release returns
// an error if the hold has expired meanwhile, because the node was unreachable.
//
// With starlingd, robot.yaml must set "gate: {mode: hold}" for the component. An embedded node does that by
// default.
func (r *Robot) HoldUpdateLock(ctx context.Context, reason string) (release func() error, err error) {
	owner := "program-" + strings.ToLower(rand.Text()[:8])
	send := func(ctx context.Context, action string) error {
		ctx, cancel := context.WithTimeout(ctx, renewInterval)
		defer cancel()
		return r.call(ctx, "/v1/gate", map[string]any{"component": r.component, "action": action, "owner": owner, "seconds": lease.Seconds(), "reason": reason}, nil)
	}
	if err := send(ctx, "hold"); err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)
	stop, ended := make(chan struct{}), make(chan error)
	go func() {
		var expired error
		for renewed := time.Now(); ; {
			select {
			case <-stop:
				ended <- errors.Join(expired, send(ctx, "release"))
				return
			case <-time.After(renewInterval):
			}
			if err := send(ctx, "hold"); err == nil {
				renewed = time.Now()
			} else if time.Since(renewed) >= lease {
				expired = fmt.Errorf("starling: the hold of the update lock has expired: %w", err)
			}
		}
	}()
	return sync.OnceValue(func() error {
		close(stop)
		return <-ended
	}), nil
}
