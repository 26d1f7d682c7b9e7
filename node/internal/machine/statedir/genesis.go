package statedir

import (
	"bytes"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
)

// The genesis has a backup. An operator's laptop that lost it while the robots were offline would
// bootstrap the same generation again, and every robot would suspend updates.

// SaveGenesis writes the genesis and then its backup.
func (d Dir) SaveGenesis(data []byte) error {
	if err := durable.WriteVital(d.Path("genesis"), data, 0o600); err != nil {
		return err
	}
	return durable.WriteVital(d.Path("genesis"+copySuffix), data, 0o600)
}

// Genesis returns the stored genesis or its backup, or nil if there is none. It repairs a copy that
// is missing, damaged or outdated after a power cut.
func (d Dir) Genesis() ([]byte, error) {
	read := func(name string) ([]byte, error) {
		data, err := ReadOptional(d.Path(name))
		if err == nil && data != nil {
			_, err = envelope.Decode(data, envelope.Genesis)
		}
		return data, err
	}
	data, err := read("genesis")
	copied, bad := read("genesis" + copySuffix)
	switch {
	case err == nil && data != nil:
		if bad != nil || !bytes.Equal(data, copied) {
			return data, d.SaveGenesis(data)
		}
		return data, nil
	case bad == nil && copied != nil:
		return copied, d.SaveGenesis(copied)
	}
	return nil, err
}
