package incident

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/evidence"
)

// An entry is an io.Writer that keeps the digest, the size and the tail of one file.
type entry struct {
	hash   hash.Hash
	bytes  int64
	tail   []byte // the whole content of a short file
	budget *int   // the remaining memory budget of its folder
	whole  bool   // the file is kept even if it is long
}

func (e *entry) Write(p []byte) (int, error) {
	e.bytes += int64(len(p))
	if *e.budget >= len(p) {
		*e.budget += len(e.tail)
		if e.tail = append(e.tail, p...); len(e.tail) > 2*tailBytes && !e.whole {
			e.tail = slices.Clone(e.tail[len(e.tail)-tailBytes:])
		}
		*e.budget -= len(e.tail)
	}
	return e.hash.Write(p)
}

// contents holds the files of an archive, by name.
type contents struct {
	files  map[string]*entry
	budget map[string]*int // remaining memory budget, by folder
}

func newContents() contents { return contents{map[string]*entry{}, map[string]*int{}} }

func (c contents) add(name string) *entry {
	folder := ""
	for _, f := range []string{robot, operator} {
		if strings.HasPrefix(name, f) {
			folder = f
		}
	}
	if c.budget[folder] == nil {
		c.budget[folder] = new(tailBudget)
	}
	e := &entry{hash: sha256.New(), budget: c.budget[folder], whole: name == folder+"documents/chain/later"}
	if rest := name[len(folder):]; strings.HasPrefix(rest, "logs/") || strings.HasPrefix(rest, "daemon/") || strings.HasPrefix(rest, "documents/manifest/") {
		e.budget = new(0) // large, and not needed for the summary
	}
	c.files[name] = e
	return e
}

// data returns the content of a short file or the tail of a long one. It returns nil if the file
// does not exist.
func (c contents) data(name string) []byte {
	if e := c.files[name]; e != nil {
		return e.tail
	}
	return nil
}

// list returns the expected lines of a folder's digest list, sorted by file name.
func (c contents) list(folder string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		if rest, in := strings.CutPrefix(name, folder); in && rest != evidence.ListFile && rest != evidence.SignatureFile {
			lines = append(lines, evidence.Listed(rest, manifest.Digest(c.files[name].hash.Sum(nil))))
		}
	}
	return lines
}

// signer verifies all files of a folder against its signed list, and returns the signing key.
// Errors wrap evidence.ErrDamaged.
func (c contents) signer(folder string, d evidence.Domain) (envelope.Key, error) {
	list := c.data(folder + evidence.ListFile)
	key, err := d.Verify(manifest.Sum(list), c.data(folder+evidence.SignatureFile))
	if err != nil {
		return key, err
	}
	signed, there := slices.Collect(strings.Lines(string(list))), c.list(folder)
	name := func(line string) string {
		_, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		return plain.Short(folder + name)
	}
	for _, line := range there {
		if !slices.Contains(signed, line) {
			return key, fmt.Errorf("%w: %s was changed or added", evidence.ErrDamaged, name(line))
		}
	}
	for _, line := range signed {
		if !slices.Contains(there, line) {
			return key, fmt.Errorf("%w: %s was removed", evidence.ErrDamaged, name(line))
		}
	}
	return key, nil
}

// gaps returns the files that the robot or the operator's node reported as missing from its part of
// the archive. A missing document is not listed if the other machine provided it.
func (c contents) gaps() (out []string) {
	for i, folder := range []string{robot, operator} {
		other, n := []string{operator, robot}[i], 0
		for line := range strings.Lines(string(c.data(folder + evidence.GapsFile))) {
			what, _, _ := strings.Cut(line, ": ")
			given := strings.HasPrefix(what, "documents/") && c.files[other+what] != nil
			if given {
				continue
			}
			if n++; n == maxGaps {
				out = append(out, "more items, listed in "+folder+evidence.GapsFile)
			} else if n < maxGaps {
				out = append(out, plain.Short(folder+strings.TrimSpace(line)))
			}
		}
	}
	return out
}

// document returns a file from the documents directory of either machine. The caller must verify
// it.
func (c contents) document(name string) []byte {
	if data := c.data(operator + "documents/" + name); data != nil {
		return data
	}
	return c.data(robot + "documents/" + name)
}
