package configcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// build returns the release of a proposal, in a .star file in the swarm's directory.
//
// Sealing never yields the same bytes twice. If an earlier attempt has built the same values, build
// returns that file, so that the owners' signatures on it stay valid.
func (s *session) build(ctx context.Context, p *proposal, h *history) (*shipping.Shipment, error) {
	var revision string
	var err error
	if s.named { // a repository around the swarm's directory holds something else
		if revision, err = releasebuild.Revision(ctx, s.path); err != nil && s.c.Verbose {
			s.c.Note("warning: no source revision is recorded: %v", err)
		}
	}
	fileOf := func(counter uint64) shipping.Output {
		return shipping.DefaultOutput(s.c, s.home, fleetconfig.Component, strconv.FormatUint(counter, 10))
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
	counter := h.newest + 1
	out := &shipping.Shipment{File: fileOf(counter)}
	if out.Release = builtBefore(out.File.Path, p.next, revision); out.Release != nil && out.Release.Counter == counter {
		return out, nil
	}
	if err := s.seal(p, h); err != nil {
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
	data, err := bundle.ReadFile(img, fleetconfig.File, fleetconfig.MaxBytes)
	if err != nil {
		return nil
	}
	old, err := fleetconfig.Decode(data)
	if err != nil || len(configfile.Compare(old.Entries, doc.Entries)) > 0 || !slices.EqualFunc(old.Robots, doc.Robots, sameRobot) {
		return nil
	}
	return b.Release()
}

// seal encrypts the secrets of a proposal for their robots.
func (s *session) seal(p *proposal, h *history) error {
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
				"%s: the secret %s for %s has the ID of its active value, but another value", s.path, d.New.Name, d.New.Scope)
		}
	}
	keys.currentOnly = true
	err = p.next.Seal(keys.open, h.earlier...)
	if bad, ok := errors.AsType[*fleetconfig.EntryError](err); ok {
		return s.unreadable(&p.file.Entries[bad.Index], errors.Unwrap(bad.Err), keys)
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
