package keystore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

var sampleCredential = &Credential{Format: 1, Swarm: "orchard.abc", Profile: "lan", Name: "ci", Secret: [32]byte{1}, Addresses: []string{"base.example.com:7947"}}

// A credential is stored for years, so its text and the keys derived from it must never change.
func TestCredentialFormatIsStable(t *testing.T) {
	const text = "starling-credential:qAABAWtvcmNoYXJkLmFiYwJjbGFuA2JjaQRYIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAABVggAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAGWCABAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAeBdWJhc2UuZXhhbXBsZS5jb206Nzk0N64HkGM\n"
	require.Equal(t, text, string(sampleCredential.Encode()))
	c, err := ParseCredential([]byte(" "+text[:70]+"\r\n"+text[70:]), "the secret")
	require.NoError(t, err)
	require.Equal(t, sampleCredential, c)
	require.Equal(t, "bebc77e9 2ddaeee4 d332b44b", envelope.KeyOf(c.MemberKey()).Short()+" "+envelope.KeyOf(c.OperatorKey()).Short()+" "+envelope.KeyOf(c.BuilderKey()).Short())
}

func TestCredentialErrorsHideTheSecret(t *testing.T) {
	text := string(sampleCredential.Encode())
	for _, bad := range []string{text[1:], text[:len(text)-5], text[:40] + "x" + text[41:], credentialPrefix} {
		_, err := ParseCredential([]byte(bad), "the secret")
		require.Error(t, err, bad)
		require.NotContains(t, err.Error(), text[25:35])
	}
	_, err := ReadCredential(text)
	require.ErrorContains(t, err, "expected the path of a credential, not its content")
	require.NotContains(t, err.Error(), text[25:35])
}

func FuzzParseCredential(f *testing.F) {
	f.Add(sampleCredential.Encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		if c, err := ParseCredential(text, "input"); err == nil {
			again, err := ParseCredential(c.Encode(), "output")
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
	})
}

func TestPeerAddresses(t *testing.T) {
	got, err := PeerAddresses([]string{"base.example.com", "10.0.0.1:9000", "fd00::1", "[fd00::1]:9000"})
	require.NoError(t, err)
	require.Equal(t, []string{"base.example.com:7947", "10.0.0.1:9000", "[fd00::1]:7947", "[fd00::1]:9000"}, got)
	for _, bad := range []string{"", ":7947", "base:0", "base:http", "tcp://base", "a b"} {
		_, err := PeerAddresses([]string{bad})
		require.ErrorContains(t, err, "invalid --peer", bad)
	}
}
