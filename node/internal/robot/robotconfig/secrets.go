package robotconfig

import (
	"crypto/ed25519"
	"errors"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// maxStoredSecrets and maxStoredBytes bound the values in the file of secrets. Those that were in a slot
// least recently are dropped. The file outlasts ten years with a new token each day.
const maxStoredSecrets, maxStoredBytes = 4096, 2 << 20

// A storedSecret is an entry of that file. Its ciphertext is kept, so that it is encrypted only once.
type storedSecret struct {
	value  string
	sealed *fleetconfig.Secret // nil until it is first saved
}

// A program's log outlives the slots, and may hold any secret that the program has ever had. The robot
// therefore stores its secrets, encrypted to its own key, only to redact them.
func (sv *Service) secretsPath() string { return filepath.Join(sv.env.Dir, "secrets") }

// recallSecrets makes the node redact the stored secrets.
func (sv *Service) recallSecrets() {
	key, err := sv.Cluster.Dir.ReadKey()
	if err == nil {
		sv.stored, err = loadSecrets(sv.secretsPath(), key)
	}
	if err != nil {
		sv.Log.Warn("cannot read the earlier secrets; logs may show them", "err", err)
	}
	values := lists.Map(sv.stored, func(s storedSecret) string { return s.value })
	sv.Cluster.Secrets.Add(values...)
}

// rememberSecrets makes the node redact the secrets of a version, before any program can receive them.
// It adds those of both slots again, so that the node forgets only secrets that are out of use.
func (sv *Service) rememberSecrets(next *version, key ed25519.PrivateKey) {
	var all []string
	for _, v := range []*version{sv.current(), next, sv.slots[sv.activeSlot().Other()].Load()} {
		if v == nil {
			continue
		}
		for _, x := range v.programs {
			for _, name := range x.secrets {
				all = append(all, x.plain[name])
			}
		}
	}
	sv.Cluster.Secrets.Add(all...)

	sv.storing <- struct{}{}
	defer func() { <-sv.storing }()
	stored, added := withSecrets(sv.stored, all)
	if !added {
		return
	}
	sv.stored = stored
	if err := saveSecrets(sv.secretsPath(), sv.stored, key); err != nil {
		sv.Log.Warn("cannot store the secrets; logs may show them once they are replaced", "err", err)
	}
}

// withSecrets returns the stored secrets with the given values in front, within the bounds. It also
// reports whether any value is new.
func withSecrets(stored []storedSecret, values []string) (out []storedSecret, added bool) {
	rest := slices.Clone(stored)
	for _, value := range slices.Compact(slices.Sorted(slices.Values(values))) {
		if i := slices.IndexFunc(rest, func(s storedSecret) bool { return s.value == value }); i >= 0 {
			out = append(out, rest[i])
			rest = slices.Delete(rest, i, i+1)
		} else {
			out, added = append(out, storedSecret{value: value}), true
		}
	}
	out = append(out, rest...)
	size := 0
	for i, s := range out {
		if size += len(s.value); i == maxStoredSecrets || size > maxStoredBytes {
			return out[:i], added
		}
	}
	return out, added
}

func loadSecrets(path string, key ed25519.PrivateKey) (all []storedSecret, err error) {
	sealed, _, err := statedir.Load[[]fleetconfig.Secret](path)
	for _, s := range sealed {
		if value, unread := s.Open(key); unread == nil {
			all = append(all, storedSecret{value, &s})
		} else {
			err = unread
		}
	}
	return all, err
}

// saveSecrets encrypts the entries that are not sealed yet, and writes the file.
func saveSecrets(path string, all []storedSecret, key ed25519.PrivateKey) error {
	sealed := make([]*fleetconfig.Secret, len(all))
	errs := []error{durable.MkdirAll(filepath.Dir(path), 0o700)}
	for i := range all {
		if s := &all[i]; s.sealed == nil {
			var err error
			s.sealed, err = fleetconfig.NewSecret(s.value, []envelope.Key{envelope.KeyOf(key)})
			errs = append(errs, err)
		}
		sealed[i] = all[i].sealed
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return statedir.Save(path, sealed)
}
