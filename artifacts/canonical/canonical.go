// Package canonical encodes documents as deterministic CBOR (RFC 8949 §4.2.1) and decodes untrusted
// input.
//
// Every document that Starling signs, hashes or replicates goes through this package, so that equal
// documents have equal bytes on every robot. Decoding is strict. It rejects a document that exceeds
// its size limit, or has trailing bytes, an unknown field, a duplicate key or an indefinite length.
// It also rejects any bytes that Encode would not have written. Each document therefore has a
// single encoding, and untrusted input cannot make the decoder allocate more than a small multiple
// of its length.
//
// The first field (key 0) of every top-level document is its format number. A format that is newer
// than this build supports gives ErrFuture instead of ErrMalformed.
package canonical

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"
)

var (
	// ErrMalformed is wrapped by errors for data that is not a canonical document. Discard the data
	// and try another peer.
	ErrMalformed = errors.New("canonical: malformed document")
	// ErrTooLarge is returned, without decoding, for a document that exceeds its size limit.
	ErrTooLarge = errors.New("canonical: document too large")
	// ErrFuture is returned for a format that is newer than this build supports. The document may
	// be valid, and Starling on this machine needs an update.
	ErrFuture = errors.New("canonical: format is too new")
)

var (
	encMode cbor.EncMode
	decMode cbor.DecMode
)

func init() {
	opts := cbor.CoreDetEncOptions()
	// Encode nil slices and maps as empty ones. Otherwise a document would have two encodings,
	// depending on how it was built.
	opts.NilContainers = cbor.NilContainerAsEmpty
	var err error
	if encMode, err = opts.EncMode(); err != nil {
		panic(err)
	}
	decMode, err = cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxNestedLevels:   12,
		MaxArrayElements:  1 << 20,
		MaxMapPairs:       1 << 16,
		UTF8:              cbor.UTF8RejectInvalid,
	}.DecMode()
	if err != nil {
		panic(err)
	}
}

// Encode returns the canonical encoding of v. It panics if CBOR cannot express the type of v, which
// is a programming error.
func Encode(v any) []byte {
	b, err := encMode.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("canonical: encode %T: %v", v, err))
	}
	return b
}

// Decode parses at most limit bytes of data into v, which must point to a zero value. Errors wrap
// ErrTooLarge or ErrMalformed, and leave *v undefined.
func Decode(data []byte, limit int, v any) error {
	if len(data) > limit {
		return fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, len(data), limit)
	}
	if err := decMode.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%w: %v", ErrMalformed, err)
	}
	again, err := encMode.Marshal(v)
	if err != nil {
		return fmt.Errorf("%w: %v", ErrMalformed, err)
	}
	if !bytes.Equal(again, data) {
		return fmt.Errorf("%w: the CBOR encoding is not canonical", ErrMalformed)
	}
	return nil
}

// DecodeFormat is like Decode for a document whose key 0 is a format number. It checks that number
// first. If the number is greater than the parameter newest, the error is ErrFuture. If the number
// is zero, the document is malformed. The parameter what is the document's name in errors.
func DecodeFormat(data []byte, limit int, what string, newest uint, v any) error {
	if len(data) > limit {
		return fmt.Errorf("%s: %w: %d bytes, the limit is %d", what, ErrTooLarge, len(data), limit)
	}
	format, err := peekFormat(data)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	if format > newest {
		return fmt.Errorf("%s: %w: format %d, this version supports up to %d; update starling", what, ErrFuture, format, newest)
	}
	if err := Decode(data, limit, v); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// peekFormat reads key 0 of a map, which comes first in deterministic order.
func peekFormat(data []byte) (uint, error) {
	head := 1
	if len(data) > 0 && data[0] == 0xb8 { // 24 to 255 pairs: the count follows
		head = 2
	}
	if len(data) < head+2 || data[0]>>5 != 5 || data[0]&0x1f > 24 || data[head] != 0 {
		return 0, fmt.Errorf("%w: no format number", ErrMalformed)
	}
	var format uint
	if _, err := decMode.UnmarshalFirst(data[head+1:], &format); err != nil || format == 0 {
		return 0, fmt.Errorf("%w: no format number", ErrMalformed)
	}
	return format, nil
}
