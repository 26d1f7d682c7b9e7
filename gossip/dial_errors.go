package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// maxDialErrors bounds the addresses whose last dial error is stored. Further ones are ignored.
const maxDialErrors = 64

// An Attempt is an address whose last dial failed.
type Attempt struct {
	Addr string
	Err  error // the dial error
}

// dialErrors stores the last dial error of each address. It is safe for concurrent use.
type dialErrors struct {
	mu     sync.Mutex
	errors map[string]error
}

// record stores the result of a dial.
func (a *dialErrors) record(addr string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case err == nil:
		delete(a.errors, addr)
	case errors.Is(err, context.Canceled):
	case a.errors == nil:
		a.errors = map[string]error{addr: err}
	default:
		if _, known := a.errors[addr]; known || len(a.errors) < maxDialErrors {
			a.errors[addr] = err
		}
	}
}

// Attempts returns the addresses whose last dial failed, sorted.
func (m *Membership) Attempts() []Attempt {
	m.dialErrors.mu.Lock()
	defer m.dialErrors.mu.Unlock()
	var out []Attempt
	for _, addr := range slices.Sorted(maps.Keys(m.dialErrors.errors)) {
		out = append(out, Attempt{addr, m.dialErrors.errors[addr]})
	}
	return out
}

// ErrNobody is wrapped by Meet if no member of this swarm responds at the address.
var ErrNobody = errors.New("gossip: no member of this swarm responds")

// Meet exchanges state with the member at an IP address and port. This node then learns of all
// members that the peer knows. It returns ErrNotRunning outside Run.
func (m *Membership) Meet(addr string) error {
	at, err := parseAddrPort(addr)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	list := m.list.Load()
	if list == nil {
		return ErrNotRunning
	}
	if _, err = list.Join([]string{at.String()}); err == nil {
		return nil
	}
	for _, a := range m.Attempts() {
		if a.Addr == at.String() {
			return fmt.Errorf("%w at %s: %w", ErrNobody, at, a.Err)
		}
	}
	lines := strings.Fields(err.Error()) // flatten memberlist's multi-line error
	return fmt.Errorf("%w at %s: %s", ErrNobody, at, strings.Join(lines, " "))
}
