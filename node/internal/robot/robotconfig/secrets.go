package robotconfig

import (
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// maxStoredSecrets bounds the file of secrets. Those that were in a slot least recently are dropped.
const maxStoredSecrets = 128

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
	sv.Cluster.Secrets.Add(sv.stored...)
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
	if !slices.ContainsFunc(all, func(value string) bool { return !slices.Contains(sv.stored, value) }) {
		return
	}
	all = slices.Compact(slices.Sorted(slices.Values(all)))
	all = append(all, slices.DeleteFunc(slices.Clone(sv.stored), func(value string) bool { return slices.Contains(all, value) })...)
	sv.stored = all[:min(len(all), maxStoredSecrets)]
	if err := saveSecrets(sv.secretsPath(), sv.stored, key); err != nil {
		sv.Log.Warn("cannot store the secrets; logs may show them once they are replaced", "err", err)
	}
}

func loadSecrets(path string, key ed25519.PrivateKey) (values []string, err error) {
	sealed, _, err := statedir.Load[[]fleetconfig.Secret](path)
	for _, s := range sealed {
		if value, unread := s.Open(key); unread == nil {
			values = append(values, value)
		} else {
			err = unread
		}
	}
	return values, err
}

func saveSecrets(path string, values []string, key ed25519.PrivateKey) error {
	sealed := make([]*fleetconfig.Secret, len(values))
	errs := []error{os.MkdirAll(filepath.Dir(path), 0o700)}
	for i, value := range values {
		var err error
		sealed[i], err = fleetconfig.NewSecret(value, []envelope.Key{envelope.KeyOf(key)})
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return statedir.Save(path, sealed)
}
