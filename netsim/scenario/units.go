package scenario

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// Bytes is a size: "8MiB", "500kB", "512B" or a plain number of bytes.
type Bytes int64

// UnmarshalText parses a size.
func (b *Bytes) UnmarshalText(text []byte) error {
	n, err := human.Bytes(string(text))
	if err == nil {
		*b = Bytes(n)
	}
	return err
}

// MarshalText formats b in the largest binary unit that divides it.
func (b Bytes) MarshalText() ([]byte, error) {
	return []byte(human.FormatBytesExact(int64(b))), nil
}

// Rate is a link speed in bits per second: "2Mbit/s", "250kbit/s", "96bit/s".
type Rate int64

var rateUnits = []struct {
	suffix string
	n      int64
}{{"Gbit/s", 1e9}, {"Mbit/s", 1e6}, {"kbit/s", 1e3}, {"bit/s", 1}}

// UnmarshalText parses a rate.
func (r *Rate) UnmarshalText(text []byte) error {
	n, err := human.BitRate(string(text))
	if err == nil {
		*r = Rate(n)
	}
	return err
}

// MarshalText formats r in the largest unit that divides it.
func (r Rate) MarshalText() ([]byte, error) {
	for _, u := range rateUnits {
		if u.n == 1 || (r > 0 && int64(r)%u.n == 0) {
			return fmt.Appendf(nil, "%d%s", int64(r)/u.n, u.suffix), nil
		}
	}
	return nil, fmt.Errorf("invalid rate %d", int64(r)) // unreachable: the last unit is 1
}

// Share is a fraction in millionths. Its text form is a percentage with at most four decimals:
// "5%", "0.25%".
type Share int32

// Percent is 1 %, and Whole is 100 %.
const (
	Percent Share = 10_000
	Whole   Share = 1_000_000
)

// Permille returns s in per mille, rounded down.
func (s Share) Permille() int { return int(s / 1000) }

// Float returns s as a number from 0 to 1.
func (s Share) Float() float64 { return float64(s) / float64(Whole) }

// Check returns an error if s is outside the range 0% to 100%.
func (s Share) Check() error {
	if s < 0 || s > Whole {
		return fmt.Errorf("invalid percentage (%d millionths): expected 0%% to 100%%", s)
	}
	return nil
}

// UnmarshalText parses a percentage from 0% to 100%.
func (s *Share) UnmarshalText(text []byte) error {
	percent, err := human.Percentage(string(text))
	millionths := math.Round(percent * float64(Percent))
	if err != nil || percent < 0 || percent > 100 || millionths/float64(Percent) != percent {
		return fmt.Errorf("invalid percentage %q: expected a value up to 100%%, such as 5%% or 0.25%%", text)
	}
	*s = Share(millionths)
	return nil
}

// MarshalText formats s as a percentage without trailing zeros.
func (s Share) MarshalText() ([]byte, error) {
	text := fmt.Sprintf("%d.%04d", s/Percent, s%Percent)
	return []byte(strings.TrimSuffix(strings.TrimRight(text, "0"), ".") + "%"), nil
}

// Amount is a quantity of machines: a count, a share (rounded up), or the smallest majority. At
// most one field is set.
type Amount struct {
	Count    int
	Share    Share
	Majority bool
}

// Of returns how many of n machines the amount selects. The result is at most n.
func (a Amount) Of(n int) int {
	switch {
	case a.Majority:
		return min(n, n/2+1)
	case a.Share > 0:
		return int((int64(n)*int64(a.Share) + int64(Whole) - 1) / int64(Whole))
	}
	return min(n, a.Count)
}

// Check returns an error if a is invalid.
func (a Amount) Check() error {
	set := lists.Count([]bool{a.Count != 0, a.Share != 0, a.Majority}, func(is bool) bool { return is })
	if set > 1 || a.Count < 0 || a.Count > maxMachines || a.Share.Check() != nil {
		return fmt.Errorf("expected a number up to %d, a percentage such as 25%%, or majority", maxMachines)
	}
	return nil
}

// UnmarshalText parses "3", "25%" or "majority".
func (a *Amount) UnmarshalText(text []byte) error {
	*a = Amount{}
	typed := human.Word(string(text))
	if typed == "majority" {
		a.Majority = true
		return nil
	}
	if strings.HasSuffix(typed, "%") {
		return a.Share.UnmarshalText(text)
	}
	n, err := strconv.ParseUint(typed, 10, 31)
	if err != nil || n > maxMachines {
		return fmt.Errorf("invalid amount %q: expected a number up to %d, a percentage such as 25%%, or majority", text, maxMachines)
	}
	a.Count = int(n)
	return nil
}

// MarshalText returns the text form that UnmarshalText parses.
func (a Amount) MarshalText() ([]byte, error) {
	switch {
	case a.Majority:
		return []byte("majority"), nil
	case a.Share > 0:
		return a.Share.MarshalText()
	}
	return strconv.AppendInt(nil, int64(a.Count), 10), nil
}

// Point is a position in metres: [x, y], or [x, y, z] with a height.
type Point struct{ X, Y, Z float64 }

// Numbers returns the coordinates of p, omitting a height of 0.
func (p Point) Numbers() []float64 {
	if p.Z == 0 {
		return []float64{p.X, p.Y}
	}
	return []float64{p.X, p.Y, p.Z}
}

// SetNumbers sets p from two or three coordinates.
func (p *Point) SetNumbers(list []float64) error {
	if len(list) != 2 && len(list) != 3 {
		return fmt.Errorf("expected a point of 2 or 3 numbers, [x, y] or [x, y, z], found %d", len(list))
	}
	*p = Point{X: list[0], Y: list[1]}
	if len(list) == 3 {
		p.Z = list[2]
	}
	return nil
}

// Distance returns the distance between p and q in metres.
func (p Point) Distance(q Point) float64 {
	return math.Hypot(math.Hypot(p.X-q.X, p.Y-q.Y), p.Z-q.Z)
}
