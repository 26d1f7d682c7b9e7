package exact

import _ "embed"

//go:embed facts.go.txt
var factsCode string

//go:embed secrets.go.txt
var secretsCode string

//go:embed exchange.go.txt
var exchangeCode string

//go:embed nonce.go.txt
var nonceCode string

// shortcuts spare a process with many nodes work, and change no result: the same bytes come out, the same
// signatures hold, timers fire at the same times. Only the key shares and signing nonces of TLS, which would be random, repeat.
var shortcuts = []Patch{
	{
		Name: "lzw-table", File: "compress/lzw/writer.go",
		Why:  "gossip compresses each packet with a new table of 64 KiB: two thirds of all garbage",
		find: "\ttable [tableSize]uint32\n}\n",
		with: "\t*exactWriting\n}\n\ntype exactWriting struct {\n\ttable [tableSize]uint32\n\tused []uint16\n\tmask uint32\n}\n\n" +
			"var exactTable atomic.Pointer[exactWriting]\nvar exactRead atomic.Pointer[exactTables]\n",
	},
	{
		Name: "lzw-import", File: "compress/lzw/writer.go",
		Why:  "what the edit above needs",
		find: "\t\"io\"\n",
		with: "\t\"io\"\n\t\"sync/atomic\"\n",
	},
	{
		Name: "lzw-take", File: "compress/lzw/writer.go",
		Why:  "the same, where a writer begins",
		find: "\tbw, ok := dst.(writer)\n\tif !ok && dst != nil {\n\t\tbw = bufio.NewWriter(dst)\n",
		with: "\tif w.exactWriting = exactTable.Swap(nil); w.exactWriting == nil {\n\t\tw.exactWriting = new(exactWriting)\n\t}\n" +
			"\tbw, ok := dst.(writer)\n\tif !ok && dst != nil {\n\t\tbw = bufio.NewWriterSize(dst, 256)\n",
	},
	{
		Name: "lzw-used", File: "compress/lzw/writer.go",
		Why:  "a packet uses little of the table: only that is cleared",
		find: "\t\t\t\tw.table[hash] = (key << 12) | w.hi\n",
		with: "\t\t\t\tw.table[hash] = (key << 12) | w.hi\n\t\t\t\tw.used = append(w.used, uint16(hash))\n",
	},
	{
		Name: "lzw-near", File: "compress/lzw/writer.go",
		Why:  "and what it uses lies close together, where the processor's cache keeps it",
		find: "\t\thash := (key>>12 ^ key) & tableMask\n",
		with: "\t\thash := key * 0x9e3779b1 >> 18 & w.mask\n",
	},
	{
		Name: "lzw-near-size", File: "compress/lzw/writer.go",
		Why:  "how close, the first write says; further ones spill over into the rest",
		find: "\t\tcode, p = uint32(p[0]), p[1:]\n",
		with: "\t\tcode, p = uint32(p[0]), p[1:]\n\t\tw.mask = 255\n\t\tfor w.mask < tableMask && int(w.mask) < 4*n {\n\t\t\tw.mask = w.mask<<1 | 1\n\t\t}\n",
	},
	{
		Name: "lzw-leave", File: "compress/lzw/writer.go",
		Why:  "the same, where it ends",
		find: "\treturn w.w.Flush()\n",
		with: "\tfor _, i := range w.used {\n\t\tw.table[i] = invalidEntry\n\t}\n\tw.used = w.used[:0]\n\texactTable.Store(w.exactWriting)\n\treturn w.w.Flush()\n",
	},
	{
		Name: "lzw-read-tables", File: "compress/lzw/reader.go",
		Why:  "the same for readers, which write to their tables before they read them",
		find: "\tsuffix [1 << maxWidth]uint8\n\tprefix [1 << maxWidth]uint16\n",
		with: "\t*exactTables\n",
	},
	{
		Name: "lzw-read-output", File: "compress/lzw/reader.go",
		Why:  "the third of them",
		find: "\toutput [2 * 1 << maxWidth]byte\n",
		with: "\n",
	},
	{
		Name: "lzw-read-take", File: "compress/lzw/reader.go",
		Why:  "where a reader begins",
		find: "\tr.r = br\n",
		with: "\tr.r = br\n\tif r.exactTables = exactRead.Swap(nil); r.exactTables == nil {\n\t\tr.exactTables = new(exactTables)\n\t}\n",
	},
	{
		Name: "lzw-read-leave", File: "compress/lzw/reader.go",
		Why:  "where it ends",
		find: "func (r *Reader) Close() error {\n",
		with: "type exactTables struct {\n\tsuffix [1 << maxWidth]uint8\n\tprefix [1 << maxWidth]uint16\n\toutput [2 << maxWidth]byte\n}\n\n" +
			"func (r *Reader) Close() error {\n\tif len(r.toRead) == 0 {\n\t\texactRead.Store(r.exactTables)\n\t\tr.exactTables = nil\n\t}\n",
	},
	{
		Name: "handshake-known", File: "crypto/ecdsa/ecdsa.go",
		Why:  "each end of a handshake verifies what the other has just signed, and its certificate again",
		find: "\tif err := ecdsa.Verify(c, k, hash, &ecdsa.Signature{R: r, S: s}); err != nil {\n\t\treturn false\n\t}\n\treturn true\n}\n",
		with: "\treturn exactKnown(exactDigest(k.Bytes(), hash, sig), func() bool { return ecdsa.Verify(c, k, hash, &ecdsa.Signature{R: r, S: s}) == nil })\n}\n\n" + factsCode,
	},
	{
		Name: "handshake-made", File: "crypto/ecdsa/ecdsa.go",
		Why:  "the same, where it is signed",
		find: "\tsig, err := ecdsa.Sign(c, sha512.New, k, rand, hash)\n\tif err != nil {\n\t\treturn nil, err\n\t}\n",
		with: "\tsig, err := ecdsa.Sign(c, sha512.New, k, rand, hash)\n\tif err != nil {\n\t\treturn nil, err\n\t}\n" +
			"\tif encoded, err := encodeSignature(sig.R, sig.S); err == nil {\n" +
			"\t\texactSigned(k.Bytes(), k.PublicKey().Bytes(), hash, encoded, func() bool { return ecdsa.Verify(c, k.PublicKey(), hash, sig) == nil })\n\t}\n",
	},
	{
		Name: "handshake-import", File: "crypto/ecdsa/ecdsa.go",
		Why:  "what the edits above need",
		find: "\t\"math/big\"\n",
		with: "\t\"math/big\"\n\t\"internal/synctest\"\n\t\"sync\"\n\t\"crypto/sha256\"\n",
	},
	{
		Name: "handshake-nonce", File: "crypto/ecdsa/ecdsa.go",
		Why:  "a new nonce is most of what signing costs, and nobody listens in on a simulation",
		find: "\tsig, err := ecdsa.Sign(c, sha512.New, k, rand, hash)\n",
		with: "\tvar sig *ecdsa.Signature\n\tif priv.Curve == elliptic.P256() && synctest.IsInBubble() {\n\t\tsig, err = ecdsa.ExactSign(c, k, hash)\n\t} else {\n\t\tsig, err = ecdsa.Sign(c, sha512.New, k, rand, hash)\n\t}\n",
	},
	{
		Name: "handshake-nonce-sign", File: "crypto/internal/fips140/ecdsa/ecdsa.go",
		Why:  "what the edit above needs",
		find: "\t\"sync\"\n)\n",
		with: "\t\"sync\"\n)\n\n" + nonceCode,
	},
	{
		Name: "signature-known", File: "crypto/ed25519/ed25519.go",
		Why:  "every node verifies the same signatures, which another node has just made",
		find: "\treturn VerifyWithOptions(publicKey, message, sig, &Options{Hash: crypto.Hash(0)}) == nil\n}\n",
		with: "\treturn exactKnown(exactDigest(publicKey, message, sig), func() bool { return VerifyWithOptions(publicKey, message, sig, &Options{}) == nil })\n}\n\n" + factsCode,
	},
	{
		Name: "signature-made", File: "crypto/ed25519/ed25519.go",
		Why:  "the same, where it is made",
		find: "\tcopy(signature, sig)\n",
		with: "\tcopy(signature, sig)\n\tpublic := PublicKey(privateKey[SeedSize:])\n" +
			"\texactSigned(privateKey, public, message, sig, func() bool { return VerifyWithOptions(public, message, sig, &Options{}) == nil })\n",
	},
	{
		Name: "signature-import", File: "crypto/ed25519/ed25519.go",
		Why:  "what the edits above need",
		find: "\t\"strconv\"\n",
		with: "\t\"strconv\"\n\t\"sync\"\n\t\"crypto/sha256\"\n",
	},
	{
		Name: "signature-table", File: "crypto/internal/fips140/edwards25519/tables.go",
		Why:  "signing reads eight points to hide which one it needs",
		find: "func (v *affineLookupTable) SelectInto(dest *affineCached, x int8) {\n",
		with: "func (v *affineLookupTable) SelectInto(dest *affineCached, x int8) {\n\tif x != 0 {\n\t\tif *dest = v.points[max(x, -x)-1]; x < 0 {\n\t\t\tdest.CondNeg(1)\n\t\t}\n\t\treturn\n\t}\n",
	},
	{
		Name: "cipher-known", File: "crypto/aes/aes.go",
		Why:  "gossip makes the cipher of the swarm's one key anew for each packet",
		find: "\treturn aes.New(key)\n}\n",
		with: "\tif last := exactLast.Load(); last != nil && last.key == string(key) {\n\t\treturn last.block, nil\n\t}\n" +
			"\tblock, err := aes.New(key)\n\tif err == nil {\n\t\texactLast.Store(&exactCipher{string(key), block})\n\t}\n\treturn block, err\n}\n\n" +
			"type exactCipher struct {\n\tkey string\n\tblock *aes.Block\n}\n\nvar exactLast atomic.Pointer[exactCipher]\n",
	},
	{
		Name: "cipher-import", File: "crypto/aes/aes.go",
		Why:  "what the edit above needs",
		find: "\t\"strconv\"\n",
		with: "\t\"strconv\"\n\t\"sync/atomic\"\n",
	},
	{
		Name: "cipher-mode-known", File: "crypto/cipher/gcm.go",
		Why:  "the same for its tables",
		find: "\treturn newGCM(cipher, gcmStandardNonceSize, gcmTagSize)\n}\n",
		with: "\tblock, _ := cipher.(*aes.Block)\n\tif last := exactLast.Load(); last != nil && last.block == block {\n\t\treturn last.mode, nil\n\t}\n" +
			"\tmode, err := newGCM(cipher, gcmStandardNonceSize, gcmTagSize)\n\tif err == nil && block != nil {\n\t\texactLast.Store(&exactMode{block, mode})\n\t}\n\treturn mode, err\n}\n\n" +
			"type exactMode struct {\n\tblock *aes.Block\n\tmode AEAD\n}\n\nvar exactLast atomic.Pointer[exactMode]\n",
	},
	{
		Name: "cipher-mode-import", File: "crypto/cipher/gcm.go",
		Why:  "what the edit above needs",
		find: "\t\"internal/byteorder\"\n",
		with: "\t\"internal/byteorder\"\n\t\"sync/atomic\"\n",
	},
	{
		Name: "secret-known", File: "crypto/ecdh/x25519.go",
		Why:  "both ends of a handshake compute the same secret",
		find: "\tx25519ScalarMult(out, local.privateKey, remote.publicKey)\n",
		with: "\tif !exactSecrets.recall(out, remote.publicKey, local.publicKey.publicKey) {\n\t\tx25519ScalarMult(out, local.privateKey, remote.publicKey)\n" +
			"\t\texactSecrets.note(out, local.publicKey.publicKey, remote.publicKey)\n\t}\n",
	},
	{
		Name: "public-key-by-table", File: "crypto/ecdh/x25519.go",
		Why:  "the same point comes from the tables that signatures use, four times as fast",
		find: "\tx25519Basepoint := [32]byte{9}\n\tx25519ScalarMult(publicKey, key, x25519Basepoint[:])\n",
		with: "\tscalar, _ := edwards25519.NewScalar().SetBytesWithClamping(key) // of the right length\n" +
			"\tvar one, y, u field.Element\n\tpoint := new(edwards25519.Point).ScalarBaseMult(scalar).Bytes()\n\ty.SetBytes(point)\n\tone.One()\n" +
			"\tu.Invert(u.Subtract(&one, &y))\n\tcopy(publicKey, u.Multiply(&u, y.Add(&one, &y)).Bytes())\n",
	},
	{
		Name: "secret-import", File: "crypto/ecdh/x25519.go",
		Why:  "what the edit above needs",
		find: "\t\"io\"\n)\n",
		with: "\t\"io\"\n\t\"sync\"\n\t\"crypto/internal/fips140/edwards25519\"\n)\n\n" + secretsCode,
	},
	{
		Name: "exchange-known", File: "crypto/tls/key_schedule.go",
		Why:  "new keys are half of a handshake's work, and nobody listens in on a simulation",
		find: "func keyExchangeForCurveID(id CurveID) (keyExchange, error) {\n",
		with: exchangeCode + "\nfunc usualKeyExchange(id CurveID) (keyExchange, error) {\n",
	},
	{
		Name: "exchange-import", File: "crypto/tls/key_schedule.go",
		Why:  "what the edit above needs",
		find: "\t\"io\"\n",
		with: "\t\"io\"\n\t\"internal/synctest\"\n\t\"slices\"\n\t\"sync\"\n",
	},
}
