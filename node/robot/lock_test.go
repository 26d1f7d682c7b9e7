package robot

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
)

// fakeNode serves the update lock. It can be stopped, and can act like a node without the action "renew".
type fakeNode struct {
	gate  *install.Gate
	older bool
	// cut makes the node unreachable, as it is for a suspended program. The holds keep expiring.
	cut atomic.Bool
}

func (n *fakeNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.cut.Load() {
		return nil, errors.New("connection refused")
	}
	var q struct {
		Action, Owner string
		Wait          float64
	}
	if r.Method == http.MethodPost {
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			return nil, err
		}
	}
	var err error
	w := httptest.NewRecorder()
	switch {
	case q.Action == "hold":
		err = n.gate.Hold(q.Owner, lease, "")
	case q.Action == "release":
		err = n.gate.Release(q.Owner)
	case q.Action == "renew" && n.older:
		http.Error(w, `{"code": "usage"}`, http.StatusBadRequest)
	case q.Action == "renew" && n.gate.Renew(q.Owner, lease) != nil:
		http.Error(w, `{"code": "refused", "cause": {"code": "lease_lost"}}`, http.StatusConflict)
	case q.Action == "renew":
		pause(r.Context(), time.Duration(q.Wait)*time.Second)
	}
	err = errors.Join(err, json.NewEncoder(w).Encode(n.gate.State()))
	return w.Result(), err
}

func TestAHoldIsLostExactlyIfTheLockWasOpen(t *testing.T) {
	for _, older := range []bool{false, true} {
		for outage, lost := range map[time.Duration]bool{lease / 2: false, 2 * lease: true} {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeNode{gate: install.NewReleaseGate(install.GateHold, filepath.Join(t.TempDir(), "gate")), older: older}
				h, err := (&Robot{"app", &http.Client{Transport: n}}).Hold(context.Background(), "airborne")
				require.NoError(t, err)
				time.Sleep(10 * lease) // virtual time
				n.cut.Store(true)
				time.Sleep(outage)
				require.Equal(t, lost, n.gate.State().Open)
				n.cut.Store(false)
				time.Sleep(2 * retryInterval)

				require.False(t, n.gate.State().Open, "the hold is taken again")
				select {
				case <-h.Lost():
					require.True(t, lost)
					require.ErrorIs(t, h.Release(), ErrHoldLost)
				default:
					require.False(t, lost)
					require.NoError(t, h.Release())
				}
				require.True(t, n.gate.State().Open)
			})
		}
	}
}
