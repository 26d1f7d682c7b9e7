package ui

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"rsc.io/qr"
)

// ListenRemote opens a listener on a network address of this machine. The listener expires after
// the given duration. If acts is true, the listener allows actions. Action requests contain the
// passphrase, so the listener then uses TLS with a new self-signed certificate.
func ListenRemote(at netip.Addr, acts bool, life time.Duration) (*Listener, error) {
	d, err := open(netip.AddrPortFrom(at, 0))
	if err != nil {
		return nil, err
	}
	d.remote, d.unencrypted, d.until = true, !acts, time.Now().Add(life).Round(0)
	if !acts {
		return d, nil
	}
	cert, err := certificate(at, d.until)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create a TLS certificate: %w", err), d.Close())
	}
	d.scheme, d.listener = "https", tls.NewListener(d.listener, &tls.Config{Certificates: []tls.Certificate{cert}})
	d.Fingerprint = fmt.Sprintf("% X", sha256.Sum256(cert.Certificate[0]))
	return d, nil
}

func certificate(at netip.Addr, until time.Time) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	const clocksDiffer = 24 * time.Hour
	self := &x509.Certificate{
		Subject: pkix.Name{CommonName: "starling ui"}, IPAddresses: []net.IP{at.AsSlice()}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		NotBefore: time.Now().Add(-clocksDiffer), NotAfter: until.Add(clocksDiffer),
	}
	der, err := x509.CreateCertificate(rand.Reader, self, self, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// QRCode renders text as a QR code for a terminal, with two rows of the code per line of text. If
// colours is true, the code is black on white on any terminal. Otherwise, QRCode assumes a dark
// background.
func QRCode(text string, colours bool) (string, error) {
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		return "", err
	}
	const margin = 4 // the quiet zone of ISO/IEC 18004
	var out strings.Builder
	for y := -margin; y < code.Size+margin; y += 2 {
		if colours {
			out.WriteString("\x1b[97;40m")
		}
		for x := -margin; x < code.Size+margin; x++ {
			switch upper, lower := code.Black(x, y), code.Black(x, y+1); {
			case upper && lower:
				out.WriteString(" ")
			case upper:
				out.WriteString("▄")
			case lower:
				out.WriteString("▀")
			default:
				out.WriteString("█")
			}
		}
		if colours {
			out.WriteString("\x1b[0m")
		}
		out.WriteString("\n")
	}
	return out.String(), nil
}
