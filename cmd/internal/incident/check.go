package incident

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/evidence"
)

// ErrNotPreserved is returned for a file that was not written by "starling preserve".
var ErrNotPreserved = errors.New("not an evidence bundle")

// VerifiedArchive describes an archive that has passed verification.
type VerifiedArchive struct {
	Bytes  int64           `json:"bytes"`
	Digest manifest.Digest `json:"sha256"`
	Files  int             `json:"files"`
	Swarm  string          `json:"swarm"`
	Node   string          `json:"node"`
	Time   time.Time       `json:"time"`
	// Root is the trust root against which the roster was verified. Anyone can create a swarm with
	// the same names, so the archive is proof only to a reader who knows this root.
	Root manifest.Digest `json:"trust_root"`
	// SignedByNode reports whether Node provided and signed its own files. CollectedBy is the
	// member that signed the whole archive.
	SignedByNode bool     `json:"signed_by_node"`
	CollectedBy  string   `json:"collected_by"`
	Missing      []string `json:"missing"`
}

// A swarm holds the roster and the trust metadata of the collecting node.
type swarm struct {
	folder string // that node's directory in the archive
	trust  *trust.Set
	roster *member.Roster
}

func (c contents) swarm(name string) (*swarm, error) {
	s := &swarm{folder: operator}
	if c.files[operator+evidence.AboutFile] == nil {
		s.folder = robot
	}
	b, err := trust.DecodeBundle(c.data(s.folder + "documents/trust"))
	if err == nil {
		s.trust, err = trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	}
	if err == nil {
		s.roster, _, err = member.OpenRoster(c.data(s.folder+"documents/roster"), name, s.trust.Roles().Roster)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: invalid member list: %s", evidence.ErrDamaged, plain.Short(err.Error()))
	}
	return s, nil
}

// verifyFolder checks that key signed the folder in response to the given request ID. An empty ID
// matches any request.
func (c contents) verifyFolder(folder string, key envelope.Key, request string) error {
	signer, err := c.signer(folder, evidence.Given)
	var about evidence.About
	switch {
	case err != nil:
		return err
	case signer != key:
		return fmt.Errorf("%w: the files are signed by key %s, which is not the expected member's key", evidence.ErrDamaged, signer.Short())
	case json.Unmarshal(c.data(folder+evidence.AboutFile), &about) != nil || request != "" && about.Request != request:
		return fmt.Errorf("%w: the files were signed for a different request", evidence.ErrDamaged)
	}
	return nil
}

// Verify reads a whole archive and verifies its digests, its signatures and the identity of the
// signers. It needs no other input. Errors wrap ErrNotPreserved or evidence.ErrDamaged, or come
// from the file system.
func Verify(path string) (*VerifiedArchive, error) {
	out := &VerifiedArchive{}
	c, err := out.read(path)
	if err != nil {
		return nil, err
	}
	key, err := c.signer("", evidence.Collected)
	if err != nil {
		return nil, err
	}
	var about collected
	if err := json.Unmarshal(c.data(collectedFile), &about); err != nil || about.Format != format {
		return nil, fmt.Errorf("%w in a supported format; update starling", ErrNotPreserved)
	}
	s, err := c.swarm(about.Swarm)
	if err != nil {
		return nil, err
	}
	by, of := s.roster.ByKey(key), s.roster.ByID(member.ID(about.Of))
	if by == nil || by != of && by.Role != member.Operator {
		return nil, fmt.Errorf("%w: the signing key %s belongs neither to an operator nor to %s", evidence.ErrDamaged, key.Short(), plain.Short(about.Of))
	}
	if err := c.verifyFolder(s.folder, key, ""); err != nil {
		return nil, err
	}
	out.Swarm, out.Node, out.Time, out.Root, out.CollectedBy = plain.Short(about.Swarm), plain.Short(about.Of), about.Time, s.trust.Root(), string(by.ID)
	out.Files, out.Missing = len(c.files), []string{}
	out.SignedByNode = of != nil && c.verifyFolder(robot, of.Key, about.Request) == nil
	for _, m := range about.Missing {
		out.Missing = append(out.Missing, plain.Short(m))
	}
	return out, nil
}

func (out *VerifiedArchive) read(path string) (contents, error) {
	c := newContents()
	f, err := os.Open(path)
	if err != nil {
		return c, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return c, errors.Join(ErrNotPreserved, err)
	}
	z, err := zip.NewReader(f, info.Size())
	if err != nil || len(z.File) > 4*evidence.MaxFiles {
		return c, fmt.Errorf("%w, or the bundle is truncated", ErrNotPreserved)
	}
	sum := sha256.New()
	if out.Bytes, err = io.Copy(sum, f); err != nil {
		return c, err
	}
	out.Digest = manifest.Digest(sum.Sum(nil))
	left := int64(3 * evidence.MaxBytes)
	for _, file := range z.File {
		if file.Mode().IsDir() && file.UncompressedSize64 == 0 { // added when an archive is repacked
			continue
		}
		if c.files[file.Name] != nil || !file.Mode().IsRegular() {
			return c, fmt.Errorf("%w: %s is a duplicate entry or not a regular file", evidence.ErrDamaged, plain.Short(file.Name))
		}
		r, err := file.Open()
		if err == nil {
			var n int64
			n, err = io.Copy(c.add(file.Name), io.LimitReader(r, left))
			left, err = left-n, errors.Join(err, r.Close())
		}
		if err != nil || left == 0 {
			return c, fmt.Errorf("%w: %s cannot be read", evidence.ErrDamaged, plain.Short(file.Name))
		}
	}
	if c.files[collectedFile] == nil && c.files[evidence.SignatureFile] == nil {
		return c, ErrNotPreserved
	}
	return c, nil
}
