// Package freeze distributes halt tokens, which freeze updates, independently of the node. A
// separate process receives tokens on a UDP socket, stores the newest in its own file and forwards
// it. It reads the node's directory but never waits for the node, which may be stopped, killed or
// out of disk space.
//
// The two processes communicate only through files. The Service reads the node's files. The node
// calls StoredToken at startup, every second, and before each switch. Swarm.Broadcast is the client that sends
// a new token.
package freeze

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// ErrMoved is returned by Run when the node's identity or port has changed. Open a new Service.
var ErrMoved = errors.New("freeze: the node's port or identity has changed")

const (
	// roundInterval is how often the directory is checked and unacknowledged tokens are resent.
	roundInterval = 500 * time.Millisecond
	// fanOut is how many members are notified per round, until that many have acknowledged. Nodes
	// use the same fan-out.
	fanOut = 8
	// maxAttempts is how often a token is sent to a member that does not respond.
	maxAttempts = 4
	// syncInterval is how often tokens are compared with one random member, which updates members
	// that were unreachable. frozenSyncInterval applies instead while updates are frozen,
	// unless the link is metered.
	syncInterval, frozenSyncInterval = time.Minute, 5 * time.Second
)

// Config configures a Service.
type Config struct {
	// Dir is the node's state directory.
	Dir statedir.Dir
	// Host is the listen address; empty means all addresses. The UDP port has the same number as
	// the node's control port.
	Host string
	// Changed is called with the current token at startup, and with each newer token. It must not
	// block.
	Changed func(halt.Token)
	// Alive is called once per round, as a heartbeat.
	Alive func()
	Log   *slog.Logger
}

// A Service receives and forwards halt tokens on one machine. It is not safe for concurrent use.
type Service struct {
	cfg   Config
	swarm *Swarm
	conn  *net.UDPConn
	file  *file

	token   halt.Token
	sealed  []byte // the signed form of token; nil before the first
	unsaved bool
	stamps  map[string]os.FileInfo // the state of the node's files when they were last read

	acked    map[envelope.Key]bool // members that have acknowledged token
	queue    []peer                // the send queue, with each member up to maxAttempts times
	lastSent time.Time
	unheard  bool // the last sync with a random member had no response
}

// Open reads the node's directory and opens the socket and the token file.
func Open(cfg Config) (s *Service, err error) {
	s = &Service{cfg: cfg, file: &file{path: cfg.Dir.Path(fileName)}, stamps: map[string]os.FileInfo{}}
	s.changed(swarmFiles...)
	if s.swarm, err = Read(cfg.Dir); err != nil {
		return nil, err
	}
	at, err := net.ResolveUDPAddr("udp", net.JoinHostPort(cfg.Host, strconv.Itoa(int(s.swarm.port))))
	if err != nil {
		return nil, err
	}
	if s.conn, err = net.ListenUDP("udp", at); err != nil {
		return nil, err
	}
	if err := s.file.open(); err != nil {
		cfg.Log.Warn("cannot reserve disk space for the freeze state", "err", err)
	}
	return s, nil
}

// Close closes the socket and the token file.
func (s *Service) Close() error { return errors.Join(s.conn.Close(), s.file.close()) }

// Run serves until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.startBroadcast() // other members may have a newer token
	s.loadToken()
	buf := make([]byte, maxDatagram)
	for ctx.Err() == nil {
		if err := s.reload(); err != nil {
			return err
		}
		s.sendRound()
		s.cfg.Alive()
		if err := s.swarm.listen(s.conn, buf, roundInterval, s.handle); err != nil {
			return err
		}
	}
	return nil
}

// loadToken adopts the token in the service's own file, unless the node's file "halt" holds a token
// that is at least as new. Adopting an outdated token could run the hooks for a freeze that is
// over.
func (s *Service) loadToken() {
	sealed, err := StoredToken(s.cfg.Dir)
	if err == nil && sealed != nil {
		var t *halt.Token
		if t, err = s.swarm.Open(sealed); err == nil && t.Counter > halt.Load(s.cfg.Dir.Path("halt")).Counter() {
			s.accept(*t, sealed)
		}
	}
	if err != nil {
		s.cfg.Log.Warn("cannot read the freeze state; requesting it from the node and other members", "err", err)
	}
}

// changed reports whether any of the named files was replaced or modified since the last call.
func (s *Service) changed(names ...string) (some bool) {
	for _, name := range names {
		now, err := os.Stat(s.cfg.Dir.Path(name))
		if was := s.stamps[name]; err == nil && (was == nil || !os.SameFile(was, now) || !was.ModTime().Equal(now.ModTime())) {
			s.stamps[name], some = now, true
		}
	}
	return some
}

// reload reads the node's files if they have changed.
func (s *Service) reload() error {
	if s.changed(swarmFiles...) {
		switch now, err := Read(s.cfg.Dir); {
		case err != nil:
			s.cfg.Log.Warn("cannot reload the swarm's documents; using the previous ones", "err", err)
		case now.port != s.swarm.port || !now.key.Equal(s.swarm.key):
			return ErrMoved
		default:
			s.swarm = now
			if t, sealed := now.clampToken(s.token, s.sealed); t != s.token {
				s.token, s.sealed, s.unsaved = t, sealed, true
			}
			delete(s.stamps, "halt") // reread it: under the new keys the node's token may be the newer one
		}
	}
	if s.changed("halt") {
		f := halt.Load(s.cfg.Dir.Path("halt")) // an unreadable file has counter 0
		t := halt.Token{Counter: f.Counter()}
		t.Halted, t.Reason = f.Halted()
		s.accept(s.swarm.clampToken(t, f.Sealed()))
	}
	if s.unsaved {
		s.unsaved = s.file.write(s.sealed) != nil // accept has already logged the error
	}
	return nil
}

// accept stores and forwards a verified token if it is newer than the current one.
func (s *Service) accept(t halt.Token, sealed []byte) {
	if t.Counter <= s.token.Counter {
		return
	}
	s.token, s.sealed = t, sealed
	s.cfg.Changed(t)
	s.startBroadcast()
	s.sendRound() // send first, because the disk may be slow
	err := s.file.write(sealed)
	if s.unsaved = err != nil; !s.unsaved {
		return
	}
	if nodes := s.cfg.Dir.Path("halt"); t.Halted && halt.Load(nodes).Counter() < t.Counter {
		err = errors.Join(err, statedir.Remove(nodes)) // a node that starts without this file is frozen
	}
	s.cfg.Log.Error("cannot save the freeze state; retrying", "err", err)
}

// handle processes one message. A validly signed token is accepted from any sender.
func (s *Service) handle(w *message, from netip.AddrPort) {
	if w.Counter > s.token.Counter && len(w.Token) > 0 {
		if t, err := s.swarm.Open(w.Token); err != nil {
			s.cfg.Log.Warn("rejected a freeze command", "peer", from.Addr(), "err", err)
		} else {
			s.accept(*t, w.Token)
		}
	}
	if w.Counter == s.token.Counter && s.swarm.names[w.From] != "" {
		s.acked[w.From], s.unheard = true, false
	}
	if w.WantReply {
		answer := message{Counter: s.token.Counter}
		if w.Counter < s.token.Counter {
			answer.Token = s.sealed
		}
		s.send(answer, from)
	}
}

// startBroadcast queues the current token for all peers, in random order.
func (s *Service) startBroadcast() {
	if s.swarm.peersErr != nil {
		s.cfg.Log.Warn("cannot forward the freeze command: no member addresses are known", "err", s.swarm.peersErr)
	}
	peers := slices.Clone(s.swarm.peers)
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	s.acked, s.queue = map[envelope.Key]bool{}, slices.Repeat(peers, maxAttempts)
}

// sendRound sends the token to the next peers in the queue, and to a random peer when a sync is
// due.
func (s *Service) sendRound() {
	if len(s.acked) >= fanOut {
		s.queue = nil
	}
	n := min(fanOut, len(s.swarm.peers), len(s.queue))
	news := message{WantReply: true, Counter: s.token.Counter, Token: s.sealed}
	for _, p := range s.queue[:n] {
		if s.lastSent = time.Now(); !s.acked[p.key] {
			s.send(news, p.at)
		}
	}
	s.queue = s.queue[n:]
	if since := time.Since(s.lastSent); since > syncInterval || s.token.Halted && since > frozenSyncInterval && !s.swarm.isMetered() {
		s.lastSent = time.Now()
		if peers := s.swarm.syncPeers(); len(peers) > 0 {
			s.send(news, s.syncPeer(peers).at)
		}
	}
}

// syncPeer chooses a random member to compare tokens with. After a sync without a response, it
// chooses a member that has responded before, because most members may be behind NAT.
func (s *Service) syncPeer(peers []peer) peer {
	if responsive := slices.DeleteFunc(slices.Clone(peers), func(p peer) bool { return !s.acked[p.key] }); s.unheard && len(responsive) > 0 {
		peers = responsive
	}
	s.unheard = !s.unheard // alternate, because those members may be gone too
	return peers[rand.IntN(len(peers))]
}

func (s *Service) send(w message, to netip.AddrPort) {
	if err := send(s.conn, s.swarm.seal(w), to); err != nil {
		s.cfg.Log.Debug("cannot forward the freeze command to a member", "peer", to, "err", err)
	}
}
