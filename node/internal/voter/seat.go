package voter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// inviteFor is how many heartbeats an invitation holds: longer than a leader needs
	// from the replica's start to the certificate, and it repeats what takes longer.
	inviteFor = 120
	// maxDamaged is how often in a row a replica may fail on its directory before that
	// counts as gone: one failure may be a full disk, or a leader that lied.
	maxDamaged = 5
)

// seating is under which server id this node runs a replica.
type seating struct {
	mu sync.Mutex // guards what follows; never held across I/O
	// invited is a seat that this node was asked to get ready for.
	invited invitation
	// lost is a seat of this node whose log is gone.
	lost invitation
}

type invitation struct {
	generation, version uint32 // version of the electorate that the seat is to be in
	server              string
	until               time.Time
}

// serverID is the server id that this node should run a replica under now, and until
// when if nothing else happens; "" is none.
func (vt *Voter) serverID(v *verified.View) (server string, until time.Time) {
	if v.Electorate == nil {
		return "", time.Time{}
	}
	vt.seating.mu.Lock()
	in, lost := vt.seating.invited, vt.seating.lost
	vt.seating.mu.Unlock()
	if i := v.Electorate.Seat(v.Key); i >= 0 {
		s := v.Electorate.Voters[i].Server
		if lost.generation != v.Generation() || lost.server != s {
			return s, time.Time{}
		}
	}
	if in.generation != v.Generation() || in.version != v.Electorate.Version+1 {
		return "", time.Time{}
	}
	if r := vt.Replica(); r != nil {
		if e := r.State().Electorate; e.Version == in.version && e.Seat(v.Key) >= 0 {
			return in.server, time.Time{} // given to it, and to be certified
		}
	}
	if time.Now().Before(in.until) {
		return in.server, in.until
	}
	return "", time.Time{}
}

// presence is how this node stands among the voters of a generation.
func (vt *Voter) presence(v *verified.View, generation uint32) electorate.Response {
	a := electorate.Response{Format: electorate.Format}
	me := v.Me()
	if v.Generation() != generation || me == nil {
		return a
	}
	a.Ready = !me.NoVote && v.Alarm == "" && !vt.Cluster.Leaving.Load()
	if s := vt.Serving.Load(); s != nil {
		a.Server = *s
	}
	vt.seating.mu.Lock()
	defer vt.seating.mu.Unlock()
	if vt.seating.lost.generation == generation {
		a.Lost = vt.seating.lost.server
	}
	return a
}

// takeInvitation makes this node run a replica, so that it can be given a seat, and
// returns when it does. Any voter may ask: what it may become by that is for a quorum
// of them to say.
func (vt *Voter) takeInvitation(ctx context.Context, peer envelope.Key, q *electorate.Request) error {
	v := vt.Cluster.View()
	if v.Electorate != nil && v.Generation() == q.Generation && v.Electorate.Version < q.Version {
		if err := vt.Syncer.Pull(ctx, peer, ""); err != nil {
			return fmt.Errorf("behind: %w", err)
		}
		v = vt.Cluster.View()
	}
	switch {
	case v.Electorate == nil || v.Generation() != q.Generation || v.Electorate.Version != q.Version:
		return errors.New("knows other voters")
	case v.Electorate.Seat(peer) < 0:
		return errors.New("asked by somebody who does not vote")
	case q.Server == "" || len(q.Server) > 48:
		return errors.New("no good name for a seat")
	case !vt.presence(v, q.Generation).Ready:
		return errors.New("takes no seat now")
	}
	vt.seating.mu.Lock()
	vt.seating.invited = invitation{q.Generation, q.Version + 1, q.Server, time.Now().Add(inviteFor * vt.Cluster.Timing.Heartbeat)}
	vt.seating.mu.Unlock()
	vt.news.Wake()
	for {
		next := vt.news.Next()
		if s := vt.Serving.Load(); s != nil && *s == q.Server {
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return errors.New("the replica has not started yet")
		}
	}
}

// watchSeat returns when this node should not run a replica under server any more.
func (vt *Voter) watchSeat(ctx context.Context, was *verified.View, server string) error {
	for {
		next, v := vt.news.Next(), vt.Cluster.View()
		now, until := vt.serverID(v)
		if v.GenesisRef != was.GenesisRef || now != server {
			return nil
		}
		lapse := time.NewTimer(time.Until(until))
		if until.IsZero() {
			lapse.Stop()
		}
		select {
		case <-ctx.Done():
		case <-v.Superseded:
		case <-next:
		case <-lapse.C:
		}
		lapse.Stop()
		if ctx.Err() != nil {
			return nil
		}
	}
}

// failed looks at why a replica ended. A seat whose log is gone is given up: the
// other voters hear of it when they ask, and one of them invites this node to a new one.
// It reports whether to try again at once.
func (vt *Voter) failed(v *verified.View, server string, err error, took time.Duration) bool {
	if errors.Is(err, consensus.ErrLost) {
		vt.seating.mu.Lock()
		vt.seating.lost = invitation{generation: v.Generation(), server: server}
		vt.seating.mu.Unlock()
		vt.Log.Error("the log of this seat is gone; waiting to be given a new one", "server", server, "err", err)
		vt.History.Record(model.Event{Kind: "seat-lost", Member: string(v.ID), Text: "this deciding robot has lost its log; it waits until the others let it decide again"})
		return true
	}
	vt.Log.Error("voting ended, trying again", "err", err)
	vt.History.Record(model.Event{Kind: "voting-ended", Text: err.Error()})
	if !errors.Is(err, consensus.ErrDamaged) && !errors.Is(err, consensus.ErrDiverged) || took > vt.Cluster.Timing.VoterDead {
		vt.damaged = 0
		return false
	}
	if vt.damaged++; vt.damaged < maxDamaged {
		return false
	}
	vt.damaged = 0
	if err := vt.setAside(v); err != nil {
		vt.Log.Error("directory of the seat not set aside", "err", err)
	}
	return false
}

// damagedSeat ends the name of a seat's directory that was damaged.
const damagedSeat = ".damaged"

// setAside moves a damaged directory out of the way, so that the seat counts as
// lost. One that is damaged because the disk is full stays: it is whole.
func (vt *Voter) setAside(v *verified.View) error {
	if v.Proven.Certificate == nil {
		return errors.New("nothing is certified yet that would tell a lost log from a first start")
	}
	probe := vt.Cluster.Dir.Path("raft", "probe")
	if err := errors.Join(durable.WriteFile(probe, make([]byte, 1<<20), 0o600), os.Remove(probe)); err != nil {
		return fmt.Errorf("the disk takes nothing: %w", err)
	}
	dir := vt.LogDir(v)
	if err := os.RemoveAll(dir + damagedSeat); err != nil {
		return err
	}
	vt.Log.Error("the directory of this seat is damaged and set aside", "kept", dir+damagedSeat)
	return os.Rename(dir, dir+damagedSeat)
}

// LogDir is where this node keeps its seat in a generation. It stays over several
// seats: what was signed once is remembered for good.
func (vt *Voter) LogDir(v *verified.View) string {
	return vt.Cluster.Dir.Path("raft", fmt.Sprintf("g%d", v.Generation()))
}

// cutOff ends the connections of members that were revoked: their voters' streams
// would live on.
func (vt *Voter) cutOff(v *verified.View) {
	if v.Roster == nil {
		return
	}
	for _, m := range v.Roster.Members {
		if m.Revoked {
			vt.RPC.Control.Disconnect(m.Key)
		}
	}
}

const (
	// keptSeats is of how many generations a voter's log stays. The one before the newest is
	// there for the day on which the disk loses what is known of the newest.
	keptSeats = 2
)

// RemoveOldLogs removes this node's seats of generations before the one that is known, but for the
// newest of them: nobody asks for a vote there any more. It does so once for each generation.
// Where one has taken the place of a later one, the seats from its number on are of a key that was taken out.
func (vt *Voter) RemoveOldLogs(v *verified.View) {
	now := uint64(v.Generation())
	if vt.swept == now && vt.sweptFor == v.GenesisRef {
		return
	}
	overruled := now <= vt.swept
	vt.swept, vt.sweptFor = now, v.GenesisRef
	folder := vt.Cluster.Dir.Path("raft")
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	for _, e := range entries {
		name, _ := strings.CutSuffix(e.Name(), damagedSeat)
		name, ok := strings.CutPrefix(name, "g")
		if g, bad := strconv.ParseUint(name, 10, 32); ok && bad == nil && (g+keptSeats <= now || overruled && g >= now) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(folder, e.Name())))
		}
	}
	if err != nil {
		vt.Log.Warn("seats of past generations not removed", "err", err)
	}
}
