package executable

import (
	"debug/elf"
	"encoding/binary"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOf(t *testing.T) {
	for head, want := range map[string]Program{
		"#!/bin/sh\nexec x":                {Interpreter: "/bin/sh"},
		"#! /usr/bin/env python3\r\nx":     {Interpreter: "/usr/bin/env", Looks: "python3", Windows: true},
		"#!/usr/bin/env -S A=b node --x\n": {Interpreter: "/usr/bin/env", Looks: "node"},
		"MZ\x90":                           {Platform: "windows"},
		"\x7fELF":                          {},
		"text":                             {},
		"":                                 {},
	} {
		require.Equal(t, want, Of([]byte(head)), "%q", head)
	}
	if runtime.GOOS != "linux" {
		return
	}
	own, err := os.Executable()
	require.NoError(t, err)
	data, err := os.ReadFile(own)
	require.NoError(t, err)
	require.Equal(t, "linux/"+runtime.GOARCH, Of(data[:HeadBytes]).Platform)
	sh, err := os.ReadFile("/bin/sh")
	require.NoError(t, err)
	if loader := Of(sh[:HeadBytes]).Loader; loader != "" { // otherwise the system's shell is static
		require.FileExists(t, loader)
	}
}

// In a real file, the section table lies beyond the head, and the program headers may too.
func TestOfReadsATruncatedELFFile(t *testing.T) {
	const loader = "/lib/ld.so.1\x00"
	ident := func(class elf.Class, data elf.Data) [elf.EI_NIDENT]byte {
		return [elf.EI_NIDENT]byte{0x7f, 'E', 'L', 'F', byte(class), byte(data), 1}
	}
	encode := func(order binary.ByteOrder, header, segment any) []byte {
		head, err := binary.Append(nil, order, header)
		require.NoError(t, err)
		head, err = binary.Append(head, order, segment)
		require.NoError(t, err)
		return append(head, loader...)
	}
	arm := encode(binary.LittleEndian,
		elf.Header32{Ident: ident(elf.ELFCLASS32, elf.ELFDATA2LSB), Machine: uint16(elf.EM_ARM), Phoff: 52, Phentsize: 32, Phnum: 1, Shoff: 1 << 20, Shentsize: 40, Shnum: 9},
		elf.Prog32{Type: uint32(elf.PT_INTERP), Off: 52 + 32, Filesz: uint32(len(loader))})
	s390 := encode(binary.BigEndian,
		elf.Header64{Ident: ident(elf.ELFCLASS64, elf.ELFDATA2MSB), Machine: uint16(elf.EM_S390), Phoff: 64, Phentsize: 56, Phnum: 1, Shoff: 1 << 20, Shentsize: 64, Shnum: 9},
		elf.Prog64{Type: uint32(elf.PT_INTERP), Off: 64 + 56, Filesz: uint64(len(loader))})
	for platform, head := range map[string][]byte{"linux/arm": arm, "linux/s390x": s390} {
		require.Equal(t, Program{Platform: platform, Loader: "/lib/ld.so.1"}, Of(head))
		require.Equal(t, Program{Platform: platform}, Of(head[:len(head)-3]), "part of the loader's name")
		require.Equal(t, Program{Platform: platform}, Of(head[:64]), "no program headers")
	}
}

func TestRunsOn(t *testing.T) {
	require.True(t, Program{}.RunsOn("linux/amd64"))
	require.True(t, Program{Platform: "linux/386"}.RunsOn("linux/amd64"))
	require.False(t, Program{Platform: "linux/amd64"}.RunsOn("linux/386"))
	require.False(t, Program{Platform: "linux/arm"}.RunsOn("linux/amd64"))
	require.False(t, Program{Platform: "windows"}.RunsOn("linux/amd64"))
}

// Headers are untrusted, because images can come from anywhere.
func FuzzOf(f *testing.F) {
	if own, err := os.ReadFile("/bin/sh"); err == nil {
		f.Add(own[:HeadBytes])
	}
	f.Add([]byte("#!/bin/sh\n"))
	f.Fuzz(func(_ *testing.T, head []byte) { Of(head) })
}
