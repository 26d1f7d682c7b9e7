// Package freeze carries halt tokens apart from the node: a process of its own hears them on a UDP
// socket, keeps the newest in a file of its own, and passes it on. It reads the node's directory, and
// never waits for the node, which may be stopped, killed or out of disk.
//
// The two meet only in files. The Service takes what the node has written down; the node reads Kept at
// its start, each second, and before it switches. Tell is the other end: whoever gives a token out.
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
	"github.com/starling-swarm/starling/node/internal/statedir"
)

// ErrMoved is returned by Run when the node has become another member, or has another port: open anew.
var ErrMoved = errors.New("freeze: the node has another port or identity")

const (
	// round is how often the directory is looked at, and unanswered news are sent again.
	round = 500 * time.Millisecond
	// fanOut members are told in a round, until as many have answered: as nodes do it.
	fanOut = 8
	// tries is how often a member that does not answer is told.
	tries = 4
	// askEvery is how often one member is asked whether there is news, which brings it to who was out of
	// reach; askHalted is the same during a halt.
	askEvery, askHalted = time.Minute, 5 * time.Second
)

// Config is what a Service is made of.
type Config struct {
	// Dir is the node's.
	Dir statedir.Dir
	// Host is the address to listen at; empty is all. The port has the number of the node's control port.
	Host string
	// Changed is called with each newer token, and at the start with the one that counts. It must not wait.
	Changed func(halt.Token)
	// Alive is called in each round.
	Alive func()
	Log   *slog.Logger
}

// A Service is one machine's ear for halt tokens. One goroutine owns it.
type Service struct {
	cfg   Config
	swarm *Swarm
	conn  *net.UDPConn
	file  *file

	token   halt.Token
	sealed  []byte // of token; nil before the first
	unsaved bool
	stamps  map[string]os.FileInfo // of the node's files, when they were last read

	have   map[envelope.Key]bool // members that have said so of token
	untold []peer                // each up to tries times, in the order in which they are told
	asked  time.Time
}

// Open reads the directory, and opens the socket and the file.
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
		cfg.Log.Warn("no room is set aside for a freeze", "err", err)
	}
	return s, nil
}

// Close frees what Open has opened.
func (s *Service) Close() error { return errors.Join(s.conn.Close(), s.file.close()) }

// Run serves until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.spread() // others may know more
	s.recall()
	buf := make([]byte, maxDatagram)
	for ctx.Err() == nil {
		if err := s.look(); err != nil {
			return err
		}
		s.tell()
		s.cfg.Alive()
		if err := s.swarm.listen(s.conn, buf, round, s.hear); err != nil {
			return err
		}
	}
	return nil
}

// recall takes the newer of our token and the node's: an older halt must not run hooks.
func (s *Service) recall() {
	sealed, err := Kept(s.cfg.Dir)
	if err == nil && sealed != nil {
		var t *halt.Token
		if t, err = s.swarm.Open(sealed); err == nil && t.Counter > halt.Load(s.cfg.Dir.Path("halt")).Counter() {
			s.take(*t, sealed)
		}
	}
	if err != nil {
		s.cfg.Log.Warn("the last freeze is not known here; the node and others are asked", "err", err)
	}
}

// changed reports whether one of the node's files is another than at the last call.
func (s *Service) changed(names ...string) (some bool) {
	for _, name := range names {
		now, err := os.Stat(s.cfg.Dir.Path(name))
		if was := s.stamps[name]; err == nil && (was == nil || !os.SameFile(was, now) || !was.ModTime().Equal(now.ModTime())) {
			s.stamps[name], some = now, true
		}
	}
	return some
}

// look takes what the node has learnt.
func (s *Service) look() error {
	if s.changed(swarmFiles...) {
		switch now, err := Read(s.cfg.Dir); {
		case err != nil:
			s.cfg.Log.Warn("goes by what it knew of the swarm", "err", err)
		case now.port != s.swarm.port || !now.key.Equal(s.swarm.key):
			return ErrMoved
		default:
			s.swarm = now
			if t, sealed := now.lowered(s.token, s.sealed); t != s.token {
				s.token, s.sealed, s.unsaved = t, sealed, true
			}
			delete(s.stamps, "halt") // by these keys the node's may be the newer
		}
	}
	if s.changed("halt") {
		f := halt.Load(s.cfg.Dir.Path("halt")) // one that cannot be read has no counter
		t := halt.Token{Counter: f.Counter()}
		t.Halted, t.Reason = f.Halted()
		s.take(s.swarm.lowered(t, f.Sealed()))
	}
	if s.unsaved {
		s.unsaved = s.file.write(s.sealed) != nil // take has said why
	}
	return nil
}

// take keeps a verified token if it is newer.
func (s *Service) take(t halt.Token, sealed []byte) {
	if t.Counter <= s.token.Counter {
		return
	}
	s.token, s.sealed = t, sealed
	s.cfg.Changed(t)
	s.spread()
	s.tell() // before the disk, which may be slow
	err := s.file.write(sealed)
	if s.unsaved = err != nil; !s.unsaved {
		return
	}
	if nodes := s.cfg.Dir.Path("halt"); t.Halted && halt.Load(nodes).Counter() < t.Counter {
		err = errors.Join(err, statedir.Remove(nodes)) // a node that starts without it is halted
	}
	s.cfg.Log.Error("whether updates are frozen is not written down; it is tried again", "err", err)
}

// hear takes one datagram. A token counts whoever brings it.
func (s *Service) hear(w *word, from netip.AddrPort) {
	if w.Counter > s.token.Counter && len(w.Token) > 0 {
		if t, err := s.swarm.Open(w.Token); err != nil {
			s.cfg.Log.Warn("a freeze was refused", "peer", from.Addr(), "err", err)
		} else {
			s.take(*t, w.Token)
		}
	}
	if w.Counter == s.token.Counter && s.swarm.names[w.From] != "" {
		s.have[w.From] = true
	}
	if w.Asks {
		answer := word{Counter: s.token.Counter}
		if w.Counter < s.token.Counter {
			answer.Token = s.sealed
		}
		s.send(answer, from)
	}
}

// spread begins to tell others of the token.
func (s *Service) spread() {
	if s.swarm.alone != nil {
		s.cfg.Log.Warn("nobody is known to pass a freeze on to", "err", s.swarm.alone)
	}
	peers := slices.Clone(s.swarm.peers)
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	s.have, s.untold = map[envelope.Key]bool{}, slices.Repeat(peers, tries)
}

// tell is one round of it.
func (s *Service) tell() {
	if len(s.have) >= fanOut {
		s.untold = nil
	}
	n := min(fanOut, len(s.swarm.peers), len(s.untold))
	news := word{Asks: true, Counter: s.token.Counter, Token: s.sealed}
	for _, p := range s.untold[:n] {
		if s.asked = time.Now(); !s.have[p.key] {
			s.send(news, p.at)
		}
	}
	s.untold = s.untold[n:]
	if since := time.Since(s.asked); len(s.swarm.peers) > 0 && (since > askEvery || s.token.Halted && since > askHalted) {
		s.asked = time.Now()
		s.send(news, s.swarm.peers[rand.IntN(len(s.swarm.peers))].at)
	}
}

func (s *Service) send(w word, to netip.AddrPort) {
	if err := send(s.conn, s.swarm.seal(w), to); err != nil {
		s.cfg.Log.Debug("member not told", "peer", to, "err", err)
	}
}
