package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// joinsAtOnce bounds the concurrent joins in one rejoin round.
	joinsAtOnce = 16
	// joinStagger is the delay between the first and second join of a round. Later delays are a
	// half, a third, and so on. One state exchange usually reveals all other members, and its size
	// grows with the swarm.
	joinStagger = time.Second
	// lookupTimeout bounds the DNS lookup of a seed.
	lookupTimeout = 3 * time.Second
	// isolatedDoublings sets the backoff of an isolated node. It retries after Rejoin/2^n and
	// doubles that up to Rejoin, because the robots of a swarm are switched on one by one.
	isolatedDoublings = 4
)

// rejoin periodically tries to contact the seeds and all members that are not alive. The SWIM
// protocol does not retry them, because it forgets a member soon after declaring it dead. Serf and
// Alertmanager have similar loops.
func (m *Membership) rejoin(ctx context.Context, list *memberlist.Memberlist) error {
	tried := map[string]bool{} // during the current pass over all candidates
	removed := map[member.Index]Member{}
	doublings := isolatedDoublings
	for round := 1; ; round++ {
		if !m.left.Load() {
			for _, row := range m.sweep() {
				removed[row.Index] = row
			}
			m.readmit(list, removed)
			m.join(ctx, list, tried, round > 2)
			if round == 2 { // an isolated node has tried everyone after two rounds
				m.dropUnreachable(list)
			}
		}
		wait := async.Jitter(m.cfg.Profile.Rejoin())
		if list.NumMembers() > 1 {
			doublings = isolatedDoublings
		} else if doublings > 0 {
			wait >>= doublings
			doublings--
		}
		if !async.Sleep(ctx, wait) {
			return nil
		}
	}
}

// sweepPeriodically takes the place of rejoin while this node is relayed.
func (m *Membership) sweepPeriodically(ctx context.Context) error {
	for range async.Ticks(ctx, m.cfg.Profile.Rejoin()) {
		m.sweep()
	}
	return nil
}

// sweep forgets members that have been removed from the roster, and returns them.
func (m *Membership) sweep() (removed []Member) {
	if m.cfg.Admit == nil {
		return nil
	}
	if m.records.sweep() {
		m.membersChanged()
	}
	for _, row := range m.table.all() {
		if row.Index != m.self() && !m.cfg.Admit(row.Index, row.Host) {
			m.table.drop(row.Index)
			m.announcements.drop(row.Index)
			notify(m.announced) // deliverPointers may be offering that member's pointer
			m.membersChanged()
			removed = append(removed, row)
		}
	}
	return removed
}

// readmit restores the removed members whose revocation was discarded. While memberlist still lists such a
// member as alive, it reports no join. It deletes the entries that are no longer needed.
func (m *Membership) readmit(list *memberlist.Memberlist, removed map[member.Index]Member) {
	if len(removed) == 0 {
		return
	}
	there := listed(list)
	for i, row := range removed {
		switch _, known := m.table.lookup(i); {
		case known || !there[i]:
			delete(removed, i)
		case m.cfg.Admit(i, row.Host):
			m.table.joined(row, time.Now())
			m.changed(i, Alive)
		}
	}
}

// dropUnreachable handles the members that this node knew before a Move but has not reached from
// its new address. It marks them as dead or left.
func (m *Membership) dropUnreachable(list *memberlist.Memberlist) {
	there := listed(list)
	for _, row := range m.table.all() {
		if row.State > Suspect || there[row.Index] {
			continue
		}
		if state, known := m.table.gone(row.Index, time.Now()); known {
			m.changed(row.Index, state)
		}
	}
}

// join makes one attempt to contact a share of the candidate addresses; see joinShare. One state
// exchange is enough to merge two network partitions, because each side gossips the result. A
// starting robot has dozens of seeds, so join skips addresses that an earlier exchange has shown to
// be alive.
func (m *Membership) join(ctx context.Context, list *memberlist.Memberlist, tried map[string]bool, settled bool) {
	candidates := m.candidates(ctx, list, settled)
	picked := pick(candidates, joinShare(len(candidates), list.NumMembers()), tried)
	var g errgroup.Group // only limits concurrency; failed joins are normal
	g.SetLimit(joinsAtOnce)
	ended := make(chan struct{}, 1) // coalescing: a join has ended
	for i, addr := range picked {
		if i > 0 {
			select {
			case <-ended:
			case <-time.After(max(joinStagger/time.Duration(i), dialTimeout/joinsAtOnce)):
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil || m.table.aliveAt(addr, listed(list)) {
			continue
		}
		g.Go(func() error {
			defer notify(ended)
			m.count.joinsTried.Add(1)
			if n, err := list.Join([]string{addr}); err != nil {
				m.log.Debug("member unreachable", "addr", addr, "err", err)
			} else if n > 0 {
				m.count.joinsDone.Add(1)
			}
			return nil
		})
	}
	_ = g.Wait() // its functions return nil
}

// joinShare returns how many of the candidate addresses one call to join contacts. alive is the
// number of alive members. An isolated node tries all candidates within two calls, which takes less
// than two minutes. Connected members each try fewer, because they share the work.
func joinShare(candidates, alive int) int {
	each := 2 * max(alive, 1)
	return min(candidates, 2+(candidates+each-1)/each)
}

// pick selects n addresses, preferring those not yet tried in this pass. When all have been tried
// it starts a new pass.
func pick(candidates []string, n int, tried map[string]bool) []string {
	rand.Shuffle(len(candidates), func(i, j int) { candidates[i], candidates[j] = candidates[j], candidates[i] })
	picked := make([]string, 0, n)
	take := func() {
		for _, addr := range candidates {
			if len(picked) < n && !tried[addr] && !slices.Contains(picked, addr) {
				picked = append(picked, addr)
				tried[addr] = true
			}
		}
	}
	if take(); len(picked) < n {
		clear(tried)
		take()
	}
	return picked
}

// candidates returns the addresses that join may contact: the addresses of members that are not
// alive, and the seed addresses at which no member is alive. The argument settled is true once
// dropUnreachable has reconciled the member table with the given memberlist. Until then, a member
// counts as alive only if that memberlist also contains it.
func (m *Membership) candidates(ctx context.Context, list *memberlist.Memberlist, settled bool) []string {
	members := m.table.all()
	var there map[member.Index]bool
	if !settled {
		there = listed(list)
	}
	present := func(row Member) bool { return row.State <= Suspect && (settled || there[row.Index]) }
	var all []string
	for _, row := range members {
		if !present(row) && len(m.Relays(row.Index)) == 0 {
			all = append(all, row.Addr())
		}
	}
	if m.cfg.Seeds != nil {
		for _, seed := range m.cfg.Seeds() {
			all = append(all, m.resolve(ctx, seed)...)
		}
	}
	if len(all) == 0 {
		return nil // the common case
	}
	skip := map[string]bool{m.advertise.Load().String(): true}
	for _, row := range members {
		if present(row) {
			skip[row.Addr()] = true
		}
	}
	for _, row := range m.Members() {
		if row.Relayed && row.State == Alive {
			skip[row.Addr()] = true
		}
	}
	return slices.DeleteFunc(all, func(addr string) bool {
		again := skip[addr]
		skip[addr] = true
		return again
	})
}

// resolve returns the addresses of a seed. It uses DNS only for host names.
func (m *Membership) resolve(ctx context.Context, seed string) []string {
	if a, err := parseAddrPort(seed); err == nil {
		return []string{a.String()}
	}
	host, text, err := net.SplitHostPort(seed)
	if err == nil {
		var port uint64
		if port, err = strconv.ParseUint(text, 10, 16); err == nil {
			return m.lookup(ctx, host, uint16(port))
		}
	}
	m.log.Warn("invalid seed address", "addr", seed, "err", err)
	return nil
}

func (m *Membership) lookup(ctx context.Context, host string, port uint16) []string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		m.log.Debug("cannot resolve the seed address", "addr", host, "err", err)
		return nil
	}
	return lists.Map(ips, func(ip netip.Addr) string { return hostPort(ip.Unmap().String(), port) })
}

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
	failed := m.dialErrors.errors
	return lists.Map(slices.Sorted(maps.Keys(failed)), func(addr string) Attempt { return Attempt{addr, failed[addr]} })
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
