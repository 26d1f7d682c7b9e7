package robotconfig

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
)

// pairsFormat is the format of the file of pairs.
const pairsFormat = 1

type pairsFile struct {
	Format   uint                  `json:"format"`
	Programs map[string]pair.State `json:"programs"`
	// Values holds the values of the overrides by their digests, because a download may overwrite their slots.
	Values map[string]sealedValues `json:"values,omitempty"`

	opened map[string]*values // Values, decrypted
}

// sealedValues are a program's values, with the secrets encrypted to the robot's own key.
type sealedValues struct {
	Plain   map[string]string              `json:"plain,omitempty"`
	Secrets map[string]*fleetconfig.Secret `json:"secrets,omitempty"`
}

// A pairStore keeps the overrides of all programs on disk. Any goroutine may read it while one writes.
type pairStore struct {
	path    string
	readKey func() (ed25519.PrivateKey, error)
	file    atomic.Pointer[pairsFile]
}

// load reads the file. Without it, programs get the linked settings.
func (ps *pairStore) load() error {
	f, found, err := statedir.Load[pairsFile](ps.path)
	if !found {
		return err
	}
	if f.Format != pairsFormat {
		return fmt.Errorf("%s has the unknown format %d", ps.path, f.Format)
	}
	key, err := ps.readKey()
	if err != nil {
		return err
	}
	f.opened = map[string]*values{}
	for digest, sealed := range f.Values {
		x := &values{plain: map[string]string{}, secrets: slices.Sorted(maps.Keys(sealed.Secrets)), digest: digest}
		maps.Copy(x.plain, sealed.Plain)
		for name, secret := range sealed.Secrets {
			if secret == nil {
				return fmt.Errorf("%s is damaged", ps.path)
			}
			if x.plain[name], err = secret.Open(key); err != nil {
				return fmt.Errorf("%s: %w", ps.path, err)
			}
		}
		if digestOf(x.plain, key) != digest {
			return fmt.Errorf("%s is damaged", ps.path)
		}
		f.opened[digest] = x
	}
	ps.file.Store(&f)
	return nil
}

func (ps *pairStore) get(program string) pair.State {
	if f := ps.file.Load(); f != nil {
		return f.Programs[program]
	}
	return pair.State{}
}

// all returns the stored values by their digests.
func (ps *pairStore) all() map[string]*values {
	if f := ps.file.Load(); f != nil {
		return f.opened
	}
	return nil
}

// set replaces a program's entry, and returns when it is on disk. The values of each new override must be in known.
func (ps *pairStore) set(program string, p pair.State, known ...*values) error {
	if p.Equal(ps.get(program)) {
		return nil
	}
	key, err := ps.readKey()
	if err != nil {
		return err
	}
	f := &pairsFile{Format: pairsFormat, Programs: map[string]pair.State{}, Values: map[string]sealedValues{}, opened: map[string]*values{}}
	if old := ps.file.Load(); old != nil {
		maps.Copy(f.Programs, old.Programs)
		known = slices.AppendSeq(known, maps.Values(old.opened))
	}
	f.Programs[program] = p
	for _, p := range f.Programs {
		for _, o := range p.Overrides {
			i := slices.IndexFunc(known, func(x *values) bool { return x.digest == o.Settings.Values })
			if i < 0 {
				return errors.New("the values of an override are unknown")
			}
			f.opened[o.Settings.Values] = known[i]
			if f.Values[o.Settings.Values], err = seal(known[i], key); err != nil {
				return err
			}
		}
	}
	if err := durable.MkdirAll(filepath.Dir(ps.path), 0o700); err != nil {
		return err
	}
	if err := statedir.SaveVital(ps.path, f); err != nil {
		return err
	}
	ps.file.Store(f)
	return nil
}

func seal(x *values, key ed25519.PrivateKey) (s sealedValues, err error) {
	s = sealedValues{Plain: maps.Clone(x.plain), Secrets: map[string]*fleetconfig.Secret{}}
	for _, name := range x.secrets {
		delete(s.Plain, name)
		if s.Secrets[name], err = fleetconfig.NewSecret(x.plain[name], []envelope.Key{envelope.KeyOf(key)}); err != nil {
			return s, err
		}
	}
	return s, nil
}
