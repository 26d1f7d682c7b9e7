package settingsbuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// build returns the release of a proposal, in a .star file in the swarm's directory.
//
// Sealing never yields the same bytes twice. If an earlier attempt has built the same values, build
// returns that file, so that the owners' signatures on it stay valid.
func (s *Source) build(ctx context.Context, p *proposal) (*shipping.Shipment, error) {
	h := p.history
	var revision string
	var err error
	if s.named { // a repository around the swarm's directory holds something else
		if revision, err = releasebuild.Revision(ctx, s.Path); err != nil && s.c.Verbose {
			s.c.Warn("no source revision is recorded: %v", err)
		}
	}
	fileOf := func(counter uint64) shipping.Output {
		return shipping.DefaultOutput(s.c, s.home, fleetconfig.Component, strconv.FormatUint(counter, 10)+s.fileSuffix())
	}
	if h.unused {
		file := fileOf(h.newest)
		if rel := builtBefore(file.Path, p.next, revision); rel != nil {
			if l, ok := s.v.Trust.Release(rel.Component, rel.Version); ok && l.Ref == rel.Ref() {
				s.c.Note("Version %s is already signed but was not rolled out; continuing with that version", rel.Version)
				return &shipping.Shipment{Release: rel, File: file}, nil
			}
		}
	}
	counter := s.v.NextCounter(fleetconfig.Component)
	out := &shipping.Shipment{File: fileOf(counter)}
	if out.Release = builtBefore(out.File.Path, p.next, revision); out.Release != nil && out.Release.Counter == counter {
		return out, nil
	}
	if err := s.seal(p); err != nil {
		return nil, err
	}
	spec := &bundle.Spec{Component: fleetconfig.Component, Version: strconv.FormatUint(counter, 10), Counter: counter, Source: revision}
	if out.Release, err = writeRelease(ctx, spec, p.next, out.File.Path); err != nil {
		return nil, err
	}
	out.File.Written()
	return out, nil
}

// builtBefore returns the release in a .star file if it has the entries and robots of doc and the given
// source revision. It returns nil for any other file, which is then built again.
func builtBefore(path string, doc *fleetconfig.Document, revision string) *manifest.Release {
	b, err := bundle.Open(path)
	if err != nil {
		return nil
	}
	defer b.Close() //nolint:errcheck // open for reading only
	img, err := b.Image(b.Release().Variants[0].Manifest)
	if provenance, _ := b.Provenance(); err != nil || provenance.Source != revision || b.Release().Component != fleetconfig.Component {
		return nil
	}
	data, err := bundle.ReadFile(img, fleetconfig.File, fleetconfig.MaxLargeBytes)
	if err != nil {
		return nil
	}
	old, err := fleetconfig.Decode(data)
	if err != nil || !sameDocument(old, doc) {
		return nil
	}
	return b.Release()
}

// seal encrypts the secrets of a proposal for their robots. It carries over those that this laptop cannot
// decrypt.
func (s *Source) seal(p *proposal) error {
	keys, err := s.ownerKeys()
	if err != nil {
		return err
	}
	for _, d := range p.differences {
		if !configfile.Resealed(d) {
			continue
		}
		// The difference shows such a secret as unchanged. Anyone who can edit the file can encrypt
		// another value for the owners.
		was, unreadable := keys.open(d.Old.Secret)
		if is, err := keys.open(d.New.Secret); unreadable == nil && err == nil && was != is {
			return problem.New(api.Refused, "find out who has edited the file; to change a secret, use starling secret set",
				"%s: the secret %s for %s has the ID of its active value, but another value", s.Path, d.New.Name, d.New.Scope)
		}
	}
	keys.currentOnly = true
	err = p.next.Seal(keys.open, p.history.earlier...)
	if bad, ok := errors.AsType[*fleetconfig.EntryError](err); ok {
		e := &p.merge.after.Entries[bad.Index]
		unchanged := !slices.ContainsFunc(p.differences, func(d fleetconfig.Change) bool { return d.New == &p.next.Entries[bad.Index] })
		if unchanged && errors.Is(err, fleetconfig.ErrNotRecipient) {
			return problem.New(api.Refused, "enter the value again with starling secret set; or an owner who can decrypt it must run: starling secret seal && starling config apply",
				"%s: more robots now use the secret %s, but no owner key on this machine can decrypt it", e.Source, e.Name)
		}
		return s.unreadable(e, errors.Unwrap(bad.Err), keys)
	}
	return err
}

// writeRelease writes the .star file of a sealed document.
func writeRelease(ctx context.Context, spec *bundle.Spec, doc *fleetconfig.Document, path string) (rel *manifest.Release, err error) {
	key, err := keystore.BuilderKey("")
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "starling-config-")
	if err != nil {
		return nil, fmt.Errorf("build the fleet configuration: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	variant, err := operator.ConfigVariant(doc, dir)
	if err != nil {
		return nil, err
	}
	spec.Variants = []bundle.VariantSpec{variant}
	err = safefile.Replacing(path, safefile.HiddenPrefix, func() (err error) {
		rel, err = operator.Build(ctx, spec, operator.BuildOptions{File: path, Key: key})
		return err
	})
	return rel, err
}

// historyTimeout bounds the time spent on versions that no member may have any more.
const historyTimeout = 10 * time.Second

// A history holds what the next version needs to know about earlier ones.
type history struct {
	newest uint64                // the highest signed version
	unused bool                  // that version has never been rolled out
	open   *fleetconfig.Document // the version that is being rolled out, or nil
	// earlier are the active version and the newer ones that robots may have received.
	earlier []*fleetconfig.Document
	// repeats has a warning for each version that was rolled back and whose values the file still has.
	repeats []string
	// gaps has a warning for each version that may have delivered secrets and cannot be read.
	gaps []string
}

// readHistory reads the versions since the active one. It compares them with the next document.
func (s *Source) readHistory(ctx context.Context, current, next *fleetconfig.Document) (*history, error) {
	rollouts, err := s.v.SettingsRollouts(ctx)
	if err != nil {
		return nil, err
	}
	h, active := &history{earlier: []*fleetconfig.Document{current}}, s.v.Swarm().Active(fleetconfig.Component)
	limited, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	for _, l := range slices.Backward(s.v.Trust.Releases()) {
		if l.Component != fleetconfig.Component {
			continue
		}
		blocked, err := s.v.IsBlocked(ctx, l.Ref.Digest)
		if err != nil {
			return nil, err
		}
		used := blocked || l.Ref.Counter <= active.Counter || slices.ContainsFunc(rollouts, func(r node.RolloutView) bool { return r.Release.Digest == l.Ref.Digest })
		if l.Ref.Counter > h.newest {
			h.newest, h.unused = l.Ref.Counter, !used
		}
		if !used || l.Ref.Counter <= active.Counter {
			continue
		}
		doc, err := s.v.FetchConfig(limited, l.Ref)
		if err != nil {
			if slices.ContainsFunc(next.Entries, func(e fleetconfig.Entry) bool { return e.Secret != nil }) {
				h.gaps = append(h.gaps, fmt.Sprintf("cannot read the earlier version %s (%s). Some robots may have received secrets from it. "+
					"If you revoke such a robot later, starling status may not list those secrets for rotation. "+
					"To avoid this, switch on a robot or laptop that has version %[1]s before you apply; otherwise rotate all secrets after a revocation", l.Ref.Version, problem.Of(err).Reason))
			}
			continue
		}
		if h.earlier = append(h.earlier, doc); l.Ref == s.latest() {
			h.open = doc
		}
		if blocked && keepsChanges(EntriesOf(current), doc.Entries, next.Entries) {
			text := fmt.Sprintf("%s still has the values of version %s, which was rolled back; if a value was the cause, correct it before you apply the file", s.Path, l.Ref.Version)
			if s.draft != nil {
				text = fmt.Sprintf("the same values were rolled back in %s", fleetconfig.DescribeVersion(l.Ref.Version))
			}
			h.repeats = append(h.repeats, text)
		}
	}
	return h, nil
}

// keepsChanges reports whether next has all the changes that lead from active to failed.
func keepsChanges(active, failed, next []fleetconfig.Entry) bool {
	variable := func(d fleetconfig.Change) [2]string { return [2]string{d.Name, cmp.Or(d.New, d.Old).Scope.String()} }
	changed := lists.SetOf(configfile.Compare(active, failed), variable)
	corrects := func(d fleetconfig.Change) bool {
		return len(changed) == 0 || changed[variable(d)] && !configfile.Resealed(d)
	}
	return !slices.ContainsFunc(configfile.Compare(failed, next), corrects)
}

// rollbackHint returns the hint for a file that equals the active version, if the last rollout of the
// settings was rolled back. Otherwise it returns "".
func (s *Source) rollbackHint(ctx context.Context) (string, error) {
	all, err := s.v.Client.Rollouts(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all.Rollouts, func(r node.RolloutView) bool { return r.Component == fleetconfig.Component }) // newest first
	if i < 0 || all.Rollouts[i].StatusValue() != order.Reverted {
		return "", nil
	}
	return fmt.Sprintf("version %s was rolled back, and the file no longer has its changes, so there is nothing to apply; "+
		"starling status reports an automatic rollback for 24 hours, or until the next version is rolled out", &all.Rollouts[i].Release), nil
}
