// Package artifacts transfers images between robots.
//
// An Exchange serves the images that this node holds and downloads missing images from many members
// in parallel. Package schedule decides which piece to request from which peer, package wire
// defines the frames, and a Store holds the data.
//
// Received data is verified before it is written, and written before it is forwarded, so corrupt
// data never spreads. A peer that sends corrupt data is reported and banned. An operator's node
// acts as a seed: it offers each piece once before it repeats any, and reports when it is safe to
// disconnect.
package artifacts

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/internal/stripe"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// Protocol is the stream protocol that Exchange.Serve handles. Package wire describes it.
const Protocol = wire.Protocol

// A Store holds one image, which may be incomplete. Implementations must be safe for concurrent use
// and comparable with ==.
type Store interface {
	Manifest() *manifest.Manifest
	Digest() manifest.Digest
	// Have returns the verified pieces, indexed as Manifest.Pieces.
	Have() manifest.Bitmap
	HasChunk(n int) bool
	// WriteRun verifies and writes consecutive chunks, starting at index first. data is their
	// concatenated content. It returns how many of the chunks are held afterwards. If the next
	// chunk fails verification, the error wraps manifest.ErrDigest.
	WriteRun(first int, data []byte) (held int, err error)
	// ReadChunk returns the verified content of chunk n. It uses buf if buf is large enough.
	ReadChunk(n int, buf []byte) ([]byte, error)
	// ReadRun returns the concatenated content of the chunks first to end-1. It returns an error if
	// any of them is missing or corrupt.
	ReadRun(first, end int, buf []byte) ([]byte, error)
	// Flush makes all previous writes durable, so that they survive a power failure.
	Flush() error
}

// A Stream is an open stream to an authenticated member.
type Stream interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
	// Reset aborts the stream immediately in both directions.
	Reset() error
}

// Peers gives access to the other members of the swarm.
type Peers interface {
	// Open opens a stream of Protocol or StripedProtocol to a member.
	Open(ctx context.Context, to envelope.Key) (Stream, error)
	// Candidates lists the members that may hold an image. Seeds come first, followed by the others
	// in a new random order on each call. With a fixed order, all nodes would download from the
	// same MaxSessions members, and the other members' uplinks would stay idle.
	Candidates() []envelope.Key
}

// Config configures an Exchange.
type Config struct {
	Peers Peers

	// Costs makes downloads prefer cheap sources; see schedule.Cost. It requires Self. Nil means
	// that all members cost the same.
	Costs Costs
	// Self is this node's public key. When a network partition heals, the members on one side use
	// their keys to divide the pieces to download from the other side. If Self is zero, more pieces
	// are transferred twice between the sides.
	Self envelope.Key
	// Seed makes this node choose which pieces to offer to each peer, instead of serving requests
	// first come, first served. Set it on an operator's node.
	Seed bool
	// UploadBytesPerSec and DownloadBytesPerSec limit the total upload and download rates.
	// PeerBytesPerSec limits the upload rate to each member. Zero means no limit. The burst size is
	// a quarter of a second at the rate, but at least 32 KiB. SetLimits changes the limits.
	UploadBytesPerSec, DownloadBytesPerSec, PeerBytesPerSec int64
	// ControlBytesPerSec limits the combined rate of the pace.Talk and pace.Control traffic that is
	// passed to Wait.
	ControlBytesPerSec int64
	// Look returns the current health of the gossip probes. It is called about once a second during
	// uploads and must not block. Uploads slow down based on its result and on the queueing delay
	// that TCP measures. Nil disables both kinds of slowdown.
	Look func() pace.Look
	// Retry is the delay before a member that lacked the image is tried again. It is also the
	// interval between calls to Candidates. Zero means DefaultRetry. The delay for an unreachable
	// member grows exponentially, up to 16 times Retry.
	//
	// A value above DefaultRetry indicates slow links. A download then waits twice Retry before it
	// requests pieces that a seed has not offered. A seed re-offers pieces that no peer forwards
	// after a period without activity. That period is Retry on slow links, and otherwise the lower
	// of Retry and schedule.Starve.
	Retry time.Duration
	// Events is called for each event and must not block. Nil discards events.
	Events func(Event)
	// Log receives faults and the reasons why streams ended. Nil discards them.
	Log *slog.Logger
}

// Validate returns an error that lists all invalid fields of c.
func (c Config) Validate() error {
	var errs []error
	if c.Peers == nil {
		errs = append(errs, errors.New("artifacts: the exchange's Peers field must be set"))
	}
	if c.Costs != nil && c.Self.IsZero() {
		errs = append(errs, errors.New("artifacts: the exchange's Self field must be set if Costs is set"))
	}
	if c.UploadBytesPerSec < 0 || c.DownloadBytesPerSec < 0 || c.PeerBytesPerSec < 0 || c.ControlBytesPerSec < 0 || c.Retry < 0 {
		errs = append(errs, errors.New("artifacts: rates and Retry cannot be negative; zero is the default"))
	}
	return errors.Join(errs...)
}

const (
	// DefaultRetry is the default for Config.Retry. It suits links with a latency of tens of
	// milliseconds.
	DefaultRetry = 2 * time.Second
	// MaxSessions limits how many members of one cost an image is downloaded from at a time. About
	// log2 of the largest swarm size is enough (Abeni et al. 2009). If none of these members has a
	// missing piece, the oldest session is closed so that another member can be tried.
	MaxSessions = 10
	// reservedSessions is how many sessions are reserved for members that lacked the image at the
	// first attempt. Otherwise the first dozen robots to learn of a release would download only
	// from each other, and fall behind the robots that start later.
	reservedSessions = 3
	// enoughSessions is how many sources a fetch needs before it backs off from unreachable members.
	enoughSessions = 4
	// minSessionRetries is the minimum lifetime of a session whose peer has no useful pieces yet,
	// in multiples of Config.Retry. When the whole swarm waits for the same pieces, switching to
	// another peer does not help.
	minSessionRetries = 4
	// maxOpening limits the sessions whose peer has not responded yet. Setting up a connection
	// takes about 10 KB and 20 packets. If a whole swarm opened all its connections at once, it
	// would congest the shared radio channel and have to retry.
	maxOpening = 2
	// swarmOpening raises that limit in a small swarm, to about this many sessions for all members
	// together, and at most one for each missing piece. On a long or lossy link, each handshake takes seconds.
	swarmOpening = 16
	// MaxServed limits the streams that are served concurrently, and MaxServedPerPeer limits those
	// of one member. Further streams are reset, and their peers retry later.
	MaxServed        = 64
	MaxServedPerPeer = 4

	// stallTimeout is how long a stream with outstanding data may make no progress before it counts
	// as broken. helloTimeout is the corresponding timeout for the first frame.
	stallTimeout = time.Minute
	helloTimeout = 15 * time.Second
	// announceTimeout limits how long a completed download spends on notifying its peers.
	announceTimeout = 2 * time.Second
)

// errProtocol is wrapped by errors for protocol violations. The stream is reset, and the violation
// is counted as a strike against the peer. A peer with too many strikes is banned.
var errProtocol = errors.New("artifacts: the peer violated the protocol")

// An Event is a ChunkRejected, PieceVerified, SafeToLeave or PeerFault.
type Event interface{ event() }

// ChunkRejected reports that From sent a corrupt chunk. Out is true if From has done so often
// enough to be banned from this download.
type ChunkRejected struct {
	Image manifest.Digest
	Chunk int
	From  envelope.Key
	Out   bool
}

// PieceVerified reports that a piece is complete and verified. From is the peer that completed the
// piece, or zero if no single request completed it.
type PieceVerified struct {
	Image manifest.Digest
	Piece int
	From  envelope.Key
}

// SafeToLeave reports that a seed may disconnect because enough other members hold every piece. It
// is emitted each time this condition becomes true.
type SafeToLeave struct{ Image manifest.Digest }

func (ChunkRejected) event() {}
func (PieceVerified) event() {}
func (SafeToLeave) event()   {}

// An Exchange uploads and downloads images. Create it with New, and pass incoming streams to Serve.
// It is safe for concurrent use.
type Exchange struct {
	cfg        Config
	upShaper   *shaper // limits uploads
	downShaper *shaper // limits downloads, using its Limits.Up
	codec      *codec
	sendSlots  sendSlots
	rates      rates
	stripes    stripe.Endpoint
	// bannedSenders holds members that were recently banned for the data they sent. bannedFetchers
	// holds members that were recently banned for invalid requests.
	bannedSenders, bannedFetchers banList

	mu          sync.Mutex // guards the fields below
	images      map[manifest.Digest]*servedImage
	served      int                  // streams being served; <= MaxServed
	perPeer     map[envelope.Key]int // streams being served to each member; <= MaxServedPerPeer
	downloaders []*server            // served streams that have named their image, oldest first
}

// New validates cfg and returns an Exchange. It starts no goroutines: Serve and Fetch run in their
// callers' goroutines.
func New(cfg Config) (*Exchange, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Retry = cmp.Or(cfg.Retry, DefaultRetry)
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Costs == nil {
		cfg.Costs = equalCosts{}
	}
	if cfg.Events == nil {
		cfg.Events = func(Event) {}
	}
	c, err := newCodec()
	if err != nil {
		return nil, err
	}
	x := &Exchange{
		cfg: cfg, upShaper: newShaper(cfg.Look, Limits{Up: cfg.UploadBytesPerSec, Peer: cfg.PeerBytesPerSec, Control: cfg.ControlBytesPerSec}), downShaper: newShaper(nil, Limits{Up: cfg.DownloadBytesPerSec}), codec: c,
		images: map[manifest.Digest]*servedImage{}, perPeer: map[envelope.Key]int{},
	}
	// A robot's uplink carries its video and has spare capacity, so latency matters most. A seed's
	// uplink determines the speed of the whole swarm, so throughput matters most.
	x.upShaper.delay.Strict, x.sendSlots.tight = !cfg.Seed, x.upShaper.tight
	x.upShaper.delay.Shared = cfg.Retry > DefaultRetry
	return x, nil
}

// Hold makes the image in s available to other members until the returned function is called.
// Several stores may hold the same image, for example two installation slots of a robot. The
// Exchange then serves the union of their pieces. When the last Hold of an image is released, the
// streams that are transferring that image end.
func (x *Exchange) Hold(s Store) (release func()) {
	d := s.Digest()
	x.mu.Lock()
	h := x.images[d]
	if h == nil {
		h = newServedImage(x, s)
		x.images[d] = h
	}
	h.hold(s)
	x.mu.Unlock()
	h.changed()
	var once sync.Once
	return func() { once.Do(func() { x.release(h, s) }) }
}

func (x *Exchange) release(h *servedImage, s Store) {
	x.mu.Lock()
	empty := h.release(s)
	if empty {
		delete(x.images, h.digest)
	}
	x.mu.Unlock()
	if empty {
		close(h.gone)
	} else {
		h.changed()
	}
}

// image returns the held image with digest d, or nil.
func (x *Exchange) image(d manifest.Digest) *servedImage {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.images[d]
}

// Stats describes this node's transfers of one image.
type Stats struct {
	SentBytes int64 // chunk bytes uploaded, before compression
	WireBytes int64 // chunk bytes uploaded, after compression
	Bytes     int64 // total for the image
	Safe      bool  // a seed may disconnect; see SafeToLeave
	Takers    int   // members currently downloading from this node
	Pieces    int   // total for the image
	Nowhere   int   // missing pieces that no connected peer has

	// Deferring is true while the download waits for cheap sources instead of trying more expensive
	// members. The wait is bounded. Nowhere is zero meanwhile.
	Deferring bool
}

// Stats returns the statistics of a held image. ok is false if the image is not held.
func (x *Exchange) Stats(d manifest.Digest) (s Stats, ok bool) {
	h := x.image(d)
	if h == nil {
		return Stats{}, false
	}
	return h.stats(), true
}

// Gone records that a member has left permanently, so that its pieces no longer count as copies.
func (x *Exchange) Gone(k envelope.Key) {
	x.mu.Lock()
	all := slices.Collect(maps.Values(x.images))
	x.mu.Unlock()
	for _, h := range all {
		h.offer(func(o *schedule.Offers) { o.Forget(peerOf(k)) })
	}
}

func peerOf(k envelope.Key) schedule.Peer { return schedule.Peer(k[:]) }

// Tell announces to other members which pieces of an image this node holds. The announcement goes
// to the first n members that Peers.Candidates returns. Unreachable members are skipped.
//
// Use Tell for an image that was not obtained with Fetch. A seed counts the copies on other members
// before it reports that it can safely disconnect. Without the announcement, the seed would not
// count this node's copy.
func (x *Exchange) Tell(ctx context.Context, s Store, n int) {
	all := x.cfg.Peers.Candidates()
	for _, k := range all[:min(n, len(all))] {
		if err := x.announceTo(ctx, s, k); err != nil {
			x.cfg.Log.Debug("cannot announce an image to a member", "peer", k.Short(), "err", err)
		}
	}
}

// announceTo announces the locally held pieces to one member and waits for its response.
func (x *Exchange) announceTo(ctx context.Context, s Store, to envelope.Key) error {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	stream, err := x.open(ctx, to)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })() // unblocks the I/O below
	err = stream.SetWriteDeadline(time.Now().Add(announceTimeout))
	if err == nil {
		err = wire.Write(stream, wire.Hello{Format: wire.Format, Manifest: s.Digest(), Have: s.Have().Trim()})
	}
	if err == nil { // the peer responds after it has recorded the announcement
		_, err = readHello(stream, wire.NewReader(bufio.NewReader(stream)))
	}
	return errors.Join(err, stream.Close())
}
