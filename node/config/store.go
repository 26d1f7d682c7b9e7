package config

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Store limits the image cache. When usage exceeds High, unused cached images are removed, oldest
// first, until usage falls to Low. Images that the swarm runs, is updating to or may roll back to
// are never removed, and neither are images in a slot. Unless High is off, the same happens when
// there are more than 128 cached images and packs, until 96 are left.
type Store struct {
	// High is the level at which cleanup starts: either the total usage of the disk, such as 85%, or
	// the size of the cached images, such as 20GiB. "off" disables cleanup. The default is 85%.
	High Mark `yaml:"high"`
	// Low is the level at which cleanup stops. It must be lower than High and use the same unit. The
	// default is 10 percentage points less than High, or 80% of High if that is a size.
	Low Mark `yaml:"low"`
}

// defaultHigh is the default for Store.High, in thousandths of the disk. It leaves disk space for a
// robot's data and logs, and starts the cleanup before the file system becomes so full that it is
// slow.
const defaultHigh = 850

// A Mark is a disk usage threshold (watermark): either a fraction of the disk, in thousandths, or a
// number of bytes. The zero value means that the threshold is off.
type Mark struct {
	Permille int
	Bytes    int64
}

// off is the Mark that the text "off" is parsed to. It differs from the zero Mark, so that
// Store.fill can distinguish a disabled threshold from an unset one when it applies the defaults.
var off = Mark{Permille: -1}

// UnmarshalText reads "85%", "20GiB" or "off".
func (m *Mark) UnmarshalText(text []byte) error {
	if human.Word(string(text)) == "off" {
		*m = off
		return nil
	}
	if strings.Contains(human.Trim(string(text)), "%") {
		f, err := human.Percentage(string(text))
		if err != nil {
			return err
		}
		if f < 0.1 || f > 100 {
			return fmt.Errorf("%q: expected a percentage from 0.1%% to 100%%, such as 85%%", text)
		}
		*m = Mark{Permille: int(math.Round(f * 10))}
		return nil
	}
	var b Bytes
	if err := b.UnmarshalText(text); err != nil || b == 0 {
		return fmt.Errorf("%q: expected a percentage of the disk such as 85%%, a size such as 20GiB, or off", text)
	}
	*m = Mark{Bytes: int64(b)}
	return nil
}

// String formats m as UnmarshalText reads it.
func (m Mark) String() string {
	switch {
	case m.Permille > 0:
		return formatNumber(float64(m.Permille)/10) + "%"
	case m.Bytes > 0:
		return Bytes(m.Bytes).String()
	}
	return "off"
}

func (m Mark) isZero() bool { return m == Mark{} }

// fill applies the defaults.
func (s *Store) fill() {
	if s.High.isZero() {
		s.High = Mark{Permille: defaultHigh}
	}
	if s.High == off {
		s.High, s.Low = Mark{}, Mark{}
		return
	}
	if s.Low.isZero() {
		s.Low = Mark{Permille: max(s.High.Permille-100, s.High.Permille/2), Bytes: s.High.Bytes / 5 * 4}
	}
}

func (s *Store) check() error {
	switch {
	case s.Low == off:
		return errors.New("\"low\" cannot be \"off\": remove the key")
	case s.High.isZero():
		return nil
	case (s.High.Permille > 0) != (s.Low.Permille > 0):
		return errors.New("\"high\" and \"low\" must both be percentages or both be sizes")
	case s.Low.Permille > s.High.Permille || s.Low.Bytes > s.High.Bytes:
		return errors.New("\"low\" must be below \"high\"")
	}
	return nil
}
