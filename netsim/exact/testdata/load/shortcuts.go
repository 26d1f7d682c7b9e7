package main

import (
	"bytes"
	"compress/lzw"
	"crypto/ed25519"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/netsim/exact"
)

// shortcuts deterministically exercises the code that the exact build optimizes.
func shortcuts(t *exact.Writer) {
	a, b := ed25519.NewKeyFromSeed(make([]byte, 32)), ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, 32))
	for _, by := range []ed25519.PrivateKey{a, b, slices.Concat(a[:32], b[32:]), a} {
		sig := ed25519.Sign(by, []byte("go"))
		t.Event("%x", sig)
		for _, key := range []ed25519.PublicKey{[]byte(a[32:]), []byte(b[32:])} {
			t.Event("%v %v %v", ed25519.Verify(key, []byte("go"), sig), ed25519.Verify(key, []byte("no"), sig), ed25519.Verify(key, []byte("o"), append(sig, 'g')))
		}
	}
	for n := range 20 {
		var out bytes.Buffer
		w := lzw.NewWriter(&out, lzw.LSB, 8)
		_, err := w.Write(a[:n%2]) // an initial write of one byte or none
		t.Event("%v", err)
		_, err = w.Write(bytes.Repeat(a[n:], n*n))
		t.Event("%v %v %x", err, w.Close(), out.Bytes())
		r := lzw.NewReader(&out, lzw.LSB, 8)
		back, err := io.ReadAll(r)
		t.Event("%v %v %x", err, r.Close(), back)
	}
	var all sync.WaitGroup
	late := make([]time.Duration, 200)
	for i := range late {
		all.Go(func() {
			r, fired := rand.New(rand.NewPCG(1, uint64(i))), make(chan time.Time, 1)
			timer := time.AfterFunc(time.Hour, func() { fired <- time.Now() })
			for range 50 {
				in := time.Duration(2+2*r.IntN(500)) * time.Millisecond
				due := time.Now().Add(in)
				timer.Reset(in)
				if wait := time.Duration(1+2*r.IntN(500)) * time.Millisecond; wait > in {
					late[i] += (<-fired).Sub(due).Abs()
				} else if time.Sleep(wait); r.IntN(2) == 0 {
					timer.Stop()
				}
			}
		})
	}
	all.Wait()
	t.Event("%v", late)
}
