package reports

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
)

const (
	// MaxBytes bounds one pushed health report.
	MaxBytes = 512
	// MaxTogether limits the reports in one Message.
	MaxTogether = 64
	Format      = 1 // the format version of a Message
	// MaxMessageBytes bounds a Message.
	MaxMessageBytes = MaxTogether*(MaxBytes+3) + 16
)

// A Message carries signed health reports: either the sender's own report, or a batch that a voter
// forwards.
type Message struct {
	Format uint     `cbor:"0,keyasint"`
	Sealed [][]byte `cbor:"1,keyasint"`
}

// Encode returns the wire form of r.
func (r *Message) Encode() []byte { return canonical.Encode(r) }

// DecodeMessage decodes a Message and checks the number of reports. It does not verify them.
func DecodeMessage(data []byte) (*Message, error) {
	var r Message
	if err := canonical.DecodeFormat(data, MaxMessageBytes, "reports", Format, &r); err != nil {
		return nil, err
	}
	if len(r.Sealed) == 0 || len(r.Sealed) > MaxTogether {
		return nil, fmt.Errorf("node: %d reports in one message, expected 1 to %d", len(r.Sealed), MaxTogether)
	}
	return &r, nil
}
