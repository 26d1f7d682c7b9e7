package bundle

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/syspkg"
)

// addPackages adds syspkg.File to the tree, unless record is nil.
func (t *tree) addPackages(record []byte) error {
	if _, err := syspkg.Decode(record); err != nil {
		return fmt.Errorf("image %s: %w", t.path, err)
	}
	if record != nil {
		t.put(syspkg.File, record)
	}
	return nil
}

// Packages returns the verified record of an image's system packages. It is empty if the image has none.
func Packages(img Held) (syspkg.Record, error) {
	data, err := ReadFile(img, syspkg.File, syspkg.MaxBytes)
	if err != nil {
		return syspkg.Record{}, err
	}
	return syspkg.Decode(data)
}
