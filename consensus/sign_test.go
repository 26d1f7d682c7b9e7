package consensus

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// refusals counts the warnings about unsigned orders.
type refusals struct{ atomic.Int32 }

func (r *refusals) Write(line []byte) (int, error) {
	if strings.Contains(string(line), `level=WARN msg="cannot sign the swarm state"`) {
		r.Add(1)
	}
	return len(line), nil
}

func TestBrieflyMissingDocumentCausesNoWarning(t *testing.T) {
	lacking := fmt.Errorf("the roster is %w", ErrNotHere)
	for name, c := range map[string]struct {
		why      error
		lasts    time.Duration
		warnings int32
	}{
		"it comes":         {lacking, 2 * testH, 0},
		"it does not come": {lacking, 20 * testH, 2},
		"a refusal":        {order.ErrInvalid, testH / 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				var warned refusals
				var refuses atomic.Bool
				s := newSwarm(t, 1)
				s.log = slog.NewTextHandler(&warned, nil)
				s.checker[0] = func(_, _ *rollout.State) error {
					if refuses.Load() {
						return c.why
					}
					return nil
				}
				s.found().certified(s.propose(checkpoint()))
				for range 2 { // the second wait is timed separately
					refuses.Store(true)
					index := s.propose(checkpoint())
					time.Sleep(c.lasts)
					refuses.Store(false)
					s.certified(index)
				}
				require.Equal(t, c.warnings, warned.Load())
			})
		})
	}
}
