package store

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

// onEachFileSystem runs a test with a sealed sample in TMPDIR, and again on tmpfs.
func onEachFileSystem(t *testing.T, test func(*testing.T, slot, *storetest.Sample)) {
	for name, s := range map[string]slot{"TMPDIR": newSlot(t), "tmpfs": memorySlot(t)} {
		t.Run(name, func(t *testing.T) {
			sample := storetest.NewSample(1)
			update(t, s, sample)
			settle()
			test(t, s, sample)
		})
	}
}

// settle waits for a kernel tick, for which there is no signal.
func settle() { time.Sleep(2 * clockTick) }

// running opens a slot as a node does after its start.
func running(t *testing.T, s slot, sample *storetest.Sample) (altered func() []string) {
	cfg := s.indexed(sample.Manifest)
	cfg.ReadOnly = true
	img, err := Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, img.Close()) })
	return func() []string {
		names, err := img.Altered(t.Context())
		require.NoError(t, err)
		return names
	}
}

// mapFile maps the first byte of a file, and closes the file, as a dynamic linker does.
func mapFile(t *testing.T, path string, writable bool) []byte {
	flag, protection := os.O_RDONLY, unix.PROT_READ
	if writable {
		flag, protection = os.O_RDWR, unix.PROT_READ|unix.PROT_WRITE
	}
	if info, err := os.Stat(path); writable && os.Geteuid() != 0 { // root leaves no such trace
		require.NoError(t, err)
		require.NoError(t, os.Chmod(path, info.Mode()|0o200))
	}
	f, err := os.OpenFile(path, flag, 0)
	require.NoError(t, err)
	defer f.Close()
	data, err := unix.Mmap(int(f.Fd()), 0, 1, protection, unix.MAP_SHARED)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, unix.Munmap(data)) })
	return data
}

// flip reads a byte before it writes it, so that tmpfs does not notice the write.
func flip(t *testing.T, data []byte) {
	was := data[0]
	require.Equal(t, was, data[0])
	data[0] = was ^ 1
}

func TestFileSystemAnOldTimeHidesNoChange(t *testing.T) {
	onEachFileSystem(t, func(t *testing.T, s slot, sample *storetest.Sample) {
		altered := running(t, s, sample)
		overwrite(t, s.dir+"/bin/helper")
		require.Equal(t, []string{"bin/helper"}, altered())
		require.Equal(t, []string{"bin/helper"}, altered())
		require.NotEmpty(t, running(t, s, sample)(), "after a restart, without an index")
	})
}

func TestFileSystemAMappingHidesNoChange(t *testing.T) {
	onEachFileSystem(t, func(t *testing.T, s slot, sample *storetest.Sample) {
		altered, data := running(t, s, sample), mapFile(t, s.dir+"/lib/a.so", true)
		flip(t, data)
		flip(t, data)
		settle()
		require.Empty(t, altered())
		flip(t, data) // the page is dirty already, so no time changes
		require.NotEmpty(t, altered())
	})
}

func TestFileSystemAnUpdateKeepsNoMappedWrite(t *testing.T) {
	onEachFileSystem(t, func(t *testing.T, s slot, sample *storetest.Sample) {
		flip(t, mapFile(t, s.dir+"/lib/a.so", true))
		next := edited(sample, "bin/app", 0)
		img, err := Open(s.indexed(next.Manifest))
		require.NoError(t, err)
		defer img.Close()
		storetest.Fill(t, next, &testImage{img, s})
		if err := img.Seal(t.Context()); err != nil {
			require.ErrorIs(t, err, ErrDamaged)
			storetest.Fill(t, next, &testImage{img, s})
			require.NoError(t, img.Seal(t.Context()))
		}
		require.NoError(t, Verify(t.Context(), s.dir, next.Manifest))
	})
}

func TestFileSystemAnUpdateDoesNotOverwriteAMappedFile(t *testing.T) {
	onEachFileSystem(t, func(t *testing.T, s slot, sample *storetest.Sample) {
		data := mapFile(t, s.dir+"/bin/app", false)
		update(t, s, edited(sample, "bin/app", 0))
		require.Equal(t, sample.Stream[0], data[0])
	})
}

func TestAlteredFindsCorruptionAfterARebootOrAWeek(t *testing.T) {
	assumeDisk(t)
	sample := storetest.NewSample(1)
	for name, change := range map[string]func(*fileindex.Index){
		"neither":       func(*fileindex.Index) {},
		"reboot":        func(x *fileindex.Index) { x.Boot = "another" },
		"week":          func(x *fileindex.Index) { x.Hashed -= int64(fileindex.MaxAge.Seconds()) },
		"another image": func(x *fileindex.Index) { x.Manifest = edited(sample, "lib/a.so", 0).Manifest },
		"same tick":     func(*fileindex.Index) {},
	} {
		t.Run(name, func(t *testing.T) {
			s, written := installed(t, sample), time.Now().Add(time.Minute)
			corrupt(t, s, sample.Manifest, change)
			if name == "same tick" {
				var st unix.Stat_t
				require.NoError(t, unix.Stat(s.dir+"/lib/a.so", &st))
				written = time.Unix(st.Ctim.Unix())
			}
			require.NoError(t, os.Chtimes(s.indexed(sample.Manifest).Index, written, written))
			require.Equal(t, name == "neither", len(running(t, s, sample)()) == 0)
		})
	}
}

func TestAlteredReadsAnUnchangedFileOnce(t *testing.T) {
	assumeDisk(t)
	sample := storetest.NewSample(1)
	s := installed(t, sample)
	require.NoError(t, os.Remove(s.indexed(sample.Manifest).Index))
	settle()
	altered := running(t, s, sample)
	wasRead := watchReads(t, s.dir+"/lib/a.so")
	for _, want := range []bool{true, false} {
		require.Empty(t, altered())
		require.Equal(t, want, wasRead())
	}
}

func TestFileSystemAChunkIsReadAgainOnlyInDoubt(t *testing.T) {
	p, s, path := PoolIn(t.TempDir()), storetest.NewSample(1), t.TempDir()+"/new/stamps"
	require.NoError(t, p.Add(t.Context(), s.Manifest, []int{0}, func(n int) ([]byte, error) { return s.Chunk(n), nil }))
	chunk := s.Manifest.Chunks[0]
	file := p.path(chunk.Digest.String())
	settle()
	wasRead := watchReads(t, file)
	intact := func(reread bool) bool {
		k := p.NewChunkCheck(path)
		defer func() { require.NoError(t, k.Save()) }()
		return k.Intact(chunk, reread)
	}
	require.True(t, intact(false) && wasRead())
	require.True(t, intact(false) && !wasRead())
	require.True(t, intact(true) && wasRead())
	overwrite(t, file)
	require.False(t, intact(false))
	require.NoFileExists(t, file)
}

// watchReads returns a function that reports whether a file was read since the last call.
func watchReads(t *testing.T, path string) func() bool {
	events, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, unix.Close(events)) })
	_, err = unix.InotifyAddWatch(events, path, unix.IN_ACCESS)
	require.NoError(t, err)
	return func() bool {
		_, err := unix.Read(events, make([]byte, 4096))
		return err == nil
	}
}
