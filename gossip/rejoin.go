package gossip

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// joinsAtOnce bounds the streams that one round of rejoining opens at a time.
	joinsAtOnce = 16
	// joinStagger is how long the first try of a round goes before the second; that goes
	// half as long before the third, and so on. One exchange of states mostly brings all
	// the others, and is as long as the swarm is large.
	joinStagger = time.Second
	// lookupTimeout bounds the search for a seed's name.
	lookupTimeout = 3 * time.Second
	// isolatedDoublings: a node that is alone asks again after Rejoin/2^n, and
	// doubles that until it reaches Rejoin. Swarms are switched on one by one.
	isolatedDoublings = 4
)

// rejoin tries the seeds and everybody who is not alive, again and again. SWIM
// never does: it forgets a member soon after its death (serf and Alertmanager
// have such loops, too).
func (m *Membership) rejoin(ctx context.Context, list *memberlist.Memberlist) error {
	tried := map[string]bool{} // in the current turn through all candidates
	doublings := isolatedDoublings
	for round := 1; ; round++ {
		if !m.left.Load() && !(planted.Is("no-rejoin") && m.table.alive() > 1) {
			m.sweep()
			m.join(ctx, list, tried, round > 2)
			if round == 2 { // alone, a node tries everybody in two
				m.dropUnreachable(list)
			}
		}
		wait := m.cfg.Profile.Rejoin()
		wait = wait/2 + rand.N(wait)
		if list.NumMembers() > 1 {
			doublings = isolatedDoublings
		} else if doublings > 0 {
			wait >>= doublings
			doublings--
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil
		}
	}
}

// sweep forgets members that were removed from the roster since.
func (m *Membership) sweep() {
	if m.cfg.Admit == nil {
		return
	}
	for _, row := range m.table.all() {
		if row.Index != m.cfg.Self && !m.cfg.Admit(row.Index, row.Host) {
			m.table.drop(row.Index)
			m.announcements.drop(row.Index)
			notify(m.announced) // deliverPointers may hold out what that member said
			notify(m.changes)
		}
	}
}

// dropUnreachable gives up those whom this node knew before it moved, and does not find
// from where it is now.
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

// join makes one round. A round with an exchange of states is enough for both
// sides: each tells its own part of the swarm. Whom the first ones bring is not tried
// any more: a robot that is switched on knows dozens of addresses.
func (m *Membership) join(ctx context.Context, list *memberlist.Memberlist, tried map[string]bool, settled bool) {
	candidates := m.candidates(ctx, list, settled)
	picked := pick(candidates, joinShare(len(candidates), list.NumMembers()), tried)
	var g errgroup.Group // errors are answers here: nobody at that address
	g.SetLimit(joinsAtOnce)
	ended := make(chan struct{}, 1) // merged: a try has ended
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
				m.log.Debug("member out of reach", "addr", addr, "err", err)
			} else if n > 0 {
				m.count.joinsDone.Add(1)
			}
			return nil
		})
	}
	_ = g.Wait() // its functions return nil
}

// joinShare is how many of the candidates one of alive members tries in a round:
// alone it tries everybody in two rounds, which is less than two minutes; in a
// group the work is shared.
func joinShare(candidates, alive int) int {
	each := 2 * max(alive, 1)
	return min(candidates, 2+(candidates+each-1)/each)
}

// pick chooses n addresses, those first that were not tried in this turn. When
// all were, it begins the next turn.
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

// candidates are the addresses of members that are not alive, and seeds at
// which nobody alive is. settled says that dropUnreachable has made the table agree with list.
func (m *Membership) candidates(ctx context.Context, list *memberlist.Memberlist, settled bool) []string {
	members := m.table.all()
	var there map[member.Index]bool
	if !settled {
		there = listed(list)
	}
	present := func(row Member) bool { return row.State <= Suspect && (settled || there[row.Index]) }
	var all []string
	for _, row := range members {
		if !present(row) {
			all = append(all, row.Addr())
		}
	}
	if m.cfg.Seeds != nil {
		for _, seed := range m.cfg.Seeds() {
			all = append(all, m.resolve(ctx, seed)...)
		}
	}
	if len(all) == 0 {
		return nil // as mostly
	}
	skip := map[string]bool{m.advertise.Load().String(): true}
	for _, row := range members {
		if present(row) {
			skip[row.Addr()] = true
		}
	}
	return slices.DeleteFunc(all, func(addr string) bool {
		again := skip[addr]
		skip[addr] = true
		return again
	})
}

// resolve turns a seed into addresses. Only a seed that is a name asks a server.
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
	m.log.Warn("seed unusable", "addr", seed, "err", err)
	return nil
}

func (m *Membership) lookup(ctx context.Context, host string, port uint16) []string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		m.log.Debug("seed unknown", "addr", host, "err", err)
		return nil
	}
	var out []string
	for _, ip := range ips {
		out = append(out, hostPort(ip.Unmap().String(), port))
	}
	return out
}
