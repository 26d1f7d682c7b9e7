package invariant

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/audit"
)

// Size limits that other packages do not export as constants.
const (
	maxRosterBytes  = 256 << 10
	maxGenesisBytes = 8 << 10
	maxReportBytes  = 512
	// maxFileBytes bounds the state of a machine with small images, in a run of any length.
	maxFileBytes = 16 << 20
	// maxTempFiles exceeds the number of files that a node writes at once. Files left by a power
	// cut are removed at the next start.
	maxTempFiles = 12
)

// A size is a measured size and its limit, in bytes.
type size struct {
	what      string
	got, most int
}

// overLimit returns a finding for each size that exceeds its limit.
func overLimit(who string, sizes []size) (list []finding) {
	for _, s := range sizes {
		if s.got > s.most {
			list = append(list, newFinding("within-caps", "%s: the size of %s is %d bytes, but the limit is %d", who, s.what, s.got, s.most))
		}
	}
	return list
}

// sizesOf returns the sizes of the documents in a view.
func sizesOf(v *node.View) []size {
	genesis, chain, newest := v.Proof()
	list := []size{{"the bootstrap document", len(genesis), maxGenesisBytes}, {"the member list", v.RosterBytes(), maxRosterBytes}}
	for _, p := range append(slices.Clone(chain[max(0, len(chain)-1):]), newest) {
		if p.Order != nil {
			list = append(list, size{"order " + p.Order.Pointer().String(), len(p.Order.Encode()), order.MaxBytes})
		}
		if p.Certificate != nil {
			list = append(list, size{"the certificate of " + p.Order.Pointer().String(), len(p.Certificate.Encode()), order.MaxCertificateBytes})
		}
	}
	return list
}

// messageSizes returns the sizes of a node's longest health report and gossip metadata.
func messageSizes(report, meta int) []size {
	return []size{{"a health report", report, maxReportBytes}, {"the gossip metadata", meta, gossip.MaxMetaBytes}}
}

// filesOf measures the files in a state directory, except for images, slots and the reserve file.
// The result half is the number of unfinished temporary files.
func filesOf(dir string) (list []size, half int, err error) {
	all, audited := 0, 0
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if os.IsNotExist(err) {
			return nil // removed during the walk
		}
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name := d.Name(); filepath.Dir(path) == dir && (name == "slots" || name == "images") || name == "pack" {
				return fs.SkipDir
			}
			return nil
		}
		info, err := d.Info()
		if err != nil || path == filepath.Join(dir, "reserve") {
			return nil
		}
		if filepath.Dir(path) == filepath.Join(dir, "audit") {
			audited += int(info.Size())
		} else {
			all += int(info.Size())
		}
		if strings.HasPrefix(d.Name(), ".") {
			half++
		}
		if d.Name() == "state.bin" {
			list = append(list, size{"a snapshot", int(info.Size()), consensus.MaxSnapshotBytes})
		}
		return nil
	})
	if audited > 0 {
		list = append(list, size{"the audit records", audited, audit.MaxBytes})
	}
	return append(list, size{"all files except images", all, maxFileBytes}), half, err
}
