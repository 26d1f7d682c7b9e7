package member

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Pin keeps a robot on its current version of a component during rollouts. It is stored in the
// roster, in the robot's PinLabel. A pinned robot still rolls back if its release is rolled back.
type Pin struct {
	Version string
	Until   time.Time // expiry date; zero means until the pin is removed
	Reason  string
}

// pinDay is the date layout in a pin label.
const pinDay = "2006-01-02"

// PinLabel returns the name of the label that holds a component's pin.
func PinLabel(component string) string { return "pin." + component }

// CountLabels returns how many labels count towards MaxLabels: all except one pin for each component.
func CountLabels(labels map[string]string) int {
	n := 0
	for name := range labels {
		if strings.HasPrefix(name, PinLabel("")) {
			n++
		}
	}
	return len(labels) - min(n, MaxComponents)
}

// Label returns p as a label value, such as "1.4 2027-10-01 customer's acceptance".
func (p Pin) Label() string {
	day := "-"
	if !p.Until.IsZero() {
		day = p.Until.Format(pinDay)
	}
	return strings.TrimSpace(p.Version + " " + day + " " + p.Reason)
}

// ParsePin parses the value of a pin label.
func ParsePin(label string) (p Pin, err error) {
	words := strings.SplitN(label, " ", 3)
	if !manifest.ValidVersion(words[0]) {
		return p, errors.New("a pin must start with a valid version")
	}
	p.Version = words[0]
	if len(words) > 1 && words[1] != "-" {
		if p.Until, err = time.Parse(pinDay, words[1]); err != nil {
			return p, fmt.Errorf("invalid end date of the pin: expected a date such as 2027-10-01: %w", err)
		}
	}
	if len(words) > 2 {
		p.Reason = words[2]
	}
	return p, nil
}

// String describes p, for example "pinned to 1.4 until 2027-10-01: customer's acceptance".
func (p Pin) String() string {
	out := "pinned to " + p.Version
	if !p.Until.IsZero() {
		out += " until " + p.Until.Format(pinDay)
	}
	if p.Reason != "" {
		out += ": " + p.Reason
	}
	return out
}
