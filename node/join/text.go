package join

import (
	"bytes"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// textMark is the prefix of an invite in text form. A length, a checksum and a textInvite follow in
// Crockford's base 32, which avoids characters that are easily confused. The prefix cannot occur in
// that alphabet.
const textMark = "starling"

var letters = base32.NewEncoding("0123456789abcdefghjkmnpqrstvwxyz").WithPadding(base32.NoPadding)

// textHead is the size of the header: the length of the body and the first bytes of its SHA-256.
const textHead = 2 + 4

// maxExpires is the end of the year 9999, the latest time that an invite file can represent.
const maxExpires = 253402300799

// textInvite is the compact encoding of an Invite.
type textInvite struct {
	Format   uint              `cbor:"0,keyasint"`
	ID       []byte            `cbor:"1,keyasint"`
	Swarm    string            `cbor:"2,keyasint"`
	Root     manifest.Digest   `cbor:"3,keyasint"`
	Operator envelope.Key      `cbor:"4,keyasint"`
	Addrs    []string          `cbor:"5,keyasint"`
	Token    []byte            `cbor:"6,keyasint"`
	Labels   map[string]string `cbor:"7,keyasint,omitempty"`
	Role     member.Role       `cbor:"8,keyasint,omitempty"`
	NoVote   bool              `cbor:"9,keyasint,omitempty"`
	Expires  int64             `cbor:"10,keyasint"`
	Uses     int               `cbor:"11,keyasint"`
	Profile  string            `cbor:"12,keyasint,omitempty"`
}

// Text returns the invite as one line of letters and digits, for pasting or typing. Parse accepts
// it.
func (i *Invite) Text() (string, error) {
	id, err := hex.DecodeString(i.ID)
	if err != nil {
		return "", fmt.Errorf("%w %q cannot be written as text: %w", ErrInvite, i.ID, err)
	}
	body := canonical.Encode(textInvite{
		i.Format, id, i.Swarm, i.Root, i.Operator, i.Addrs, i.Token, i.Labels, i.Role, i.NoVote, i.Expires.Unix(), i.Uses, i.Profile,
	})
	sum := manifest.Sum(body)
	head := append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), sum[:4]...)
	return textMark + letters.EncodeToString(append(head, body...)), nil
}

// parseText finds and parses an invite in text form. The text may be wrapped, quoted, in upper case
// or surrounded by other words.
func parseText(data []byte) (*Invite, error) {
	text := strings.Map(func(c rune) rune {
		if c > unicode.MaxASCII || !unicode.IsLetter(c) && !unicode.IsDigit(c) {
			return -1
		}
		return unicode.ToLower(c)
	}, string(data))
	parts := strings.Split(text, textMark)[1:] // a pasted command also contains the prefix
	if len(parts) == 0 {
		return nil, fmt.Errorf("%w: this is neither an invite file nor a line that starts with %s", ErrInvite, textMark)
	}
	longest := parts[0]
	for _, part := range parts {
		if i, err := parseLetters(part); err == nil {
			return i, nil
		}
		if len(part) > len(longest) {
			longest = part
		}
	}
	return parseLetters(longest) // to report its error
}

// parseLetters parses the text after textMark, and ignores trailing words.
func parseLetters(text string) (*Invite, error) {
	text = strings.NewReplacer("o", "0", "i", "1", "l", "1").Replace(text)
	head, err := letters.DecodeString(text[:min(len(text), letters.EncodedLen(textHead))])
	if err != nil || len(head) < textHead {
		return nil, fmt.Errorf("%w is truncated after %d characters", ErrInvite, len(text))
	}
	size := textHead + int(binary.BigEndian.Uint16(head))
	if want := letters.EncodedLen(size); len(text) < want {
		return nil, fmt.Errorf("%w is truncated: it has %d of %d characters after the prefix %q", ErrInvite, len(text), want, textMark)
	} else {
		text = text[:want]
	}
	all, err := letters.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("%w contains an invalid character: %w", ErrInvite, err)
	}
	body := all[textHead:]
	if sum := manifest.Sum(body); !bytes.Equal(sum[:4], all[2:textHead]) {
		return nil, fmt.Errorf("%w is mistyped: a character is wrong, or two are swapped", ErrInvite)
	}
	var t textInvite
	if err := canonical.DecodeFormat(body, MaxInviteBytes, "invite", InviteFormat, &t); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvite, err)
	}
	if t.Expires < 0 || t.Expires > maxExpires {
		return nil, fmt.Errorf("%w has an invalid expiry time", ErrInvite)
	}
	i := &Invite{
		t.Format, hex.EncodeToString(t.ID), t.Swarm, t.Root, t.Operator, t.Addrs, t.Token, t.Labels, t.Role, t.NoVote, time.Unix(t.Expires, 0).UTC(), t.Uses, t.Profile,
	}
	return i, i.check()
}
