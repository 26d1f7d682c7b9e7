package verified

import (
	"bytes"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// pageLinks is the number of voter changes in a page.
	pageLinks    = 16
	maxPageBytes = pageLinks * 2 * (order.MaxBytes + order.MaxCertificateBytes)
)

// chainPages stores the older voter changes of a generation in the directory "chain". Each file is
// a page of pageLinks changes and is written once. The file "orders" holds only the changes after
// the last page, so the cost of saving an order does not depend on the swarm's age.
//
// The signatures in a page were verified before it was written. Loading checks only the page's
// checksum, because the signatures of ten years would delay a robot's start by minutes.
type chainPages struct {
	dir   statedir.Dir
	links int // number of changes in the stored pages
}

type chainPage struct {
	Format uint         `cbor:"0,keyasint"`
	Links  []join.Proof `cbor:"1,keyasint"`
}

func (c *chainPages) nextPath() string {
	return c.dir.Path("chain", fmt.Sprintf("%05d", c.links/pageLinks))
}

// checksum also covers the genesis, so that a page of another generation is never accepted.
func checksum(l *order.Ledger, body []byte) []byte {
	genesis := l.GenesisDigest()
	sum := manifest.Sum(append(genesis[:], body...))
	return sum[:]
}

// load returns the stored changes of l's generation. After an error, it returns the changes before
// the unusable page.
func (c *chainPages) load(l *order.Ledger) (chain []order.Proven, err error) {
	for c.links = 0; ; c.links += pageLinks {
		data, err := statedir.ReadOptional(c.nextPath())
		if err != nil || data == nil {
			return chain, err
		}
		n := min(len(data), len(manifest.Digest{}))
		if !bytes.Equal(data[:n], checksum(l, data[n:])) {
			return chain, fmt.Errorf("%s is damaged or belongs to another generation", c.nextPath())
		}
		var page chainPage
		if err := canonical.DecodeFormat(data[n:], maxPageBytes, "voter changes", 1, &page); err != nil {
			return chain, err
		}
		for _, p := range page.Links {
			link, err := decodeProof(p)
			if err != nil {
				return chain[:c.links], err
			}
			chain = append(chain, link)
		}
	}
}

// save writes the complete pages of l's chain that are not stored yet.
func (c *chainPages) save(l *order.Ledger) error {
	for chain := l.Chain(); c.links+pageLinks <= len(chain); c.links += pageLinks {
		if c.links == 0 {
			if err := os.MkdirAll(c.dir.Path("chain"), 0o700); err != nil {
				return err
			}
			if err := durable.SyncDir(string(c.dir)); err != nil {
				return err
			}
		}
		body := canonical.Encode(chainPage{Format: 1, Links: EncodeProofs(chain[c.links : c.links+pageLinks]...)})
		if err := durable.WriteVital(c.nextPath(), append(checksum(l, body), body...), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// clear removes all pages.
func (c *chainPages) clear() error {
	c.links = 0
	return os.RemoveAll(c.dir.Path("chain"))
}
