// Package join defines how a robot joins a swarm.
//
// An operator creates an invite. This small file contains the swarm's ID and trust root, the
// addresses of the operator's node, a secret token, the robot's labels, an expiry time and a number
// of uses. The robot proves that it has the token without revealing it. It sends an HMAC over the
// swarm, the operator's key, its own key, its requested name and a nonce. The connection
// authenticates both keys, so a man in the middle cannot reuse the proof. The operator's node
// records the use and adds the robot to the signed roster. The robot then receives that roster and
// the gossip key.
//
// The package contains the message formats and the book of invites. Package node sends the
// messages.
package join

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// PendingInviteFile is the name of the file in a node's state directory that holds an invite until
// the node has joined. The node then removes the file.
const PendingInviteFile = "pending-invite"

const (
	// InviteFormat is the newest invite format this build reads and writes.
	InviteFormat = 1
	// MaxInviteBytes bounds an invite file.
	MaxInviteBytes = 16 << 10
	// TokenBytes is the length of an invite's secret.
	TokenBytes = 32
	// Protocol is the stream protocol of a join.
	Protocol = "/starling/join/1"
)

// ErrInvite is wrapped by every error about an invite. The operator can create a new invite with
// "starling invite".
var ErrInvite = errors.New("join: invite")

// An Invite allows robots to join. Anyone who has the file can use it, so it must be kept secret.
type Invite struct {
	Format   uint              `json:"format"`
	ID       string            `json:"id"` // identifies the invite in the operator's book
	Swarm    string            `json:"swarm"`
	Root     manifest.Digest   `json:"trust_root"` // digest of the swarm's first TUF root
	Operator envelope.Key      `json:"operator"`   // key of the operator's node
	Addrs    []string          `json:"addresses"`  // host:port of its bulk listener
	Token    []byte            `json:"token"`
	Labels   map[string]string `json:"labels"`
	Role     member.Role       `json:"role"`
	NoVote   bool              `json:"no_vote"`
	Expires  time.Time         `json:"expires"`
	Uses     int               `json:"uses"` // how many robots may use it
	// Profile is the timer profile of the operator's node: "lan", "mesh", "narrow" or "local". All
	// members of a swarm must use the same profile. Empty means unknown.
	Profile string `json:"profile,omitempty"`
}

// New fills in the format, a random id and a random token.
func New(i Invite) (*Invite, error) {
	i.Format = InviteFormat
	var id [6]byte
	i.Token = make([]byte, TokenBytes)
	rand.Read(id[:])
	rand.Read(i.Token)
	i.ID = fmt.Sprintf("%x", id)
	return &i, i.check()
}

// Encode returns the invite file.
func (i *Invite) Encode() []byte {
	b, err := json.MarshalIndent(i, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("join: encode invite: %v", err))
	}
	return append(b, '\n')
}

// Parse parses an invite file or the text form of an invite. It tolerates the changes that saving
// and pasting typically cause. It does not check the expiry; the operator's node does that.
func Parse(data []byte) (*Invite, error) {
	if len(data) > MaxInviteBytes {
		return nil, fmt.Errorf("%w file has %d bytes, the limit is %d", ErrInvite, len(data), MaxInviteBytes)
	}
	if data = human.Text(data); len(bytes.TrimSpace(data)) == 0 {
		return nil, fmt.Errorf("%w is empty", ErrInvite)
	}
	file, ok := cutFile(data)
	if !ok {
		return parseText(file)
	}
	var head struct {
		Format uint `json:"format"`
	}
	if err := json.NewDecoder(bytes.NewReader(file)).Decode(&head); err != nil {
		wrong, ok := errors.AsType[*json.SyntaxError](err)
		if errors.Is(err, io.ErrUnexpectedEOF) || ok && wrong.Offset >= int64(len(file)) {
			return nil, fmt.Errorf("%w file is truncated after %d bytes: %w", ErrInvite, len(file), io.ErrUnexpectedEOF)
		}
		return nil, fmt.Errorf("%w cannot be parsed: %v", ErrInvite, err)
	}
	if head.Format > InviteFormat {
		return nil, fmt.Errorf("%w: %w: format %d, this version supports up to %d; update Starling", ErrInvite, canonical.ErrFuture, head.Format, InviteFormat)
	}
	var i Invite
	dec := json.NewDecoder(bytes.NewReader(file))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&i); err != nil {
		return nil, fmt.Errorf("%w cannot be parsed: %v", ErrInvite, err)
	}
	return &i, i.check()
}

// cutFile finds an invite's JSON in a message, such as an email, and returns the message from that
// point on. ok is false if there is no JSON invite.
func cutFile(data []byte) (file []byte, ok bool) {
	at := bytes.IndexByte(data, '{')
	if at < 0 || len(bytes.TrimSpace(data[:at])) > 0 && !bytes.Contains(data[at:], []byte("trust_root")) {
		return data, false
	}
	file = data[at:]
	if json.NewDecoder(bytes.NewReader(file)).Decode(new(json.RawMessage)) == nil {
		return file, true
	}
	var mended []byte // undo email quoting and the typographic quotes of chat programs
	for line := range bytes.Lines(file) {
		mended = append(mended, bytes.TrimLeft(line, "> |")...)
	}
	mended = []byte(strings.NewReplacer("“", `"`, "”", `"`, "„", `"`).Replace(string(mended)))
	if json.NewDecoder(bytes.NewReader(mended)).Decode(new(json.RawMessage)) == nil {
		return mended, true
	}
	return file, true
}

// maxInviteAddresses bounds Invite.Addrs.
const maxInviteAddresses = 16

func (i *Invite) check() error {
	switch {
	case i.Format != InviteFormat || i.ID == "" || len(i.ID) > 32:
		return fmt.Errorf("%w has no format number or no ID", ErrInvite)
	case i.Swarm == "" || len(i.Swarm) > member.MaxSwarmBytes || i.Root.IsZero() || i.Operator.IsZero():
		return fmt.Errorf("%w lacks the swarm name, the digest of the trust metadata or the operator key", ErrInvite)
	case len(i.Token) != TokenBytes || i.Role > member.Base:
		return fmt.Errorf("%w has an invalid token or role", ErrInvite)
	case len(i.Addrs) > maxInviteAddresses:
		return fmt.Errorf("%w has %d addresses, the limit is %d", ErrInvite, len(i.Addrs), maxInviteAddresses)
	case len(i.Labels) >= member.MaxLabels:
		return fmt.Errorf("%w has %d labels, the limit is %d, because each robot adds the label %q", ErrInvite, len(i.Labels), member.MaxLabels-1, member.PlatformLabel)
	case i.Profile != "" && !manifest.ValidName(i.Profile):
		return fmt.Errorf("%w has an invalid profile %q", ErrInvite, i.Profile)
	case i.Uses < 1:
		return fmt.Errorf("%w has an invalid number of uses: %d", ErrInvite, i.Uses)
	}
	for k, v := range i.Labels {
		if !manifest.ValidName(k) || v == "" || len(v) > 64 || k == member.PlatformLabel {
			return fmt.Errorf("%w has an invalid label %s=%q: expected a key of 1 to 32 characters (a-z 0-9 . - _) other than %q, and a value of 1 to 64 bytes",
				ErrInvite, k, v, member.PlatformLabel)
		}
	}
	return nil
}

// proof returns the HMAC with which a robot proves that it has the token.
func (i *Invite) proof(r *Request, robot envelope.Key) []byte {
	m := hmac.New(sha256.New, i.Token)
	m.Write([]byte("starling/join/1\x00"))
	m.Write(canonical.Encode([]any{i.Swarm, i.ID, i.Operator[:], robot[:], r.Name, r.Platform, r.Level, r.Nonce[:]}))
	return m.Sum(nil)
}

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
