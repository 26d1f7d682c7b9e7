package main

import (
	"crypto/ed25519"
	crand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"

	"github.com/starling-swarm/starling/netsim/exact"
)

// handshakes records how much both ends of TLS send and whether they agree, also when a key share is garbled.
func handshakes(t *exact.Writer, key ed25519.PrivateKey) {
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, err := x509.CreateCertificate(crand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}, InsecureSkipVerify: true, SessionTicketsDisabled: true}
	seen := map[string]bool{}
	for _, garble := range [][2]int{{}, {}, {800, 0}, {0, 800}, {}} {
		a, b := net.Pipe()
		ends := []*countedConn{{Conn: a, garble: garble[0]}, {Conn: b, garble: garble[1]}}
		client, server := tls.Client(ends[0], config), tls.Server(ends[1], config)
		served := make(chan bool)
		go func() { served <- server.Handshake() == nil }()
		agreed := client.Handshake() == nil
		a.Close()
		if agreed = <-served && agreed; !agreed {
			t.Event("no handshake")
			continue
		}
		mine, theirs := client.ConnectionState(), server.ConnectionState()
		one, _ := mine.ExportKeyingMaterial("x", nil, 32)
		other, _ := theirs.ExportKeyingMaterial("x", nil, 32)
		t.Event("%v %d %d %v %v", mine.CurveID, ends[0].sent, ends[1].sent, string(one) == string(other), seen[string(one)])
		seen[string(one)] = true
	}
	if len(seen) != 3 {
		panic(len(seen))
	}
}

// A countedConn changes the byte at garble of what it sends, unless that is 0.
type countedConn struct {
	net.Conn
	sent, garble int
}

func (c *countedConn) Write(p []byte) (int, error) {
	if at := c.garble - c.sent; c.garble > 0 && 0 <= at && at < len(p) {
		p[at] ^= 1
	}
	c.sent += len(p)
	return c.Conn.Write(p)
}
