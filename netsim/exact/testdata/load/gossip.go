package main

import (
	"bytes"
	"compress/lzw"
	"errors"
	"log"
	"net"
	"strings"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/netsim/exact"
)

// gossip hands a member packets, whole and broken, and records what it answers and logs.
func gossip(t *exact.Writer) {
	w := wire{t, make(chan *memberlist.Packet), new([]byte)}
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Logger = "a", w, log.New(w, "", 0)
	c.Delegate = w
	c.ProbeInterval, c.GossipInterval, c.PushPullInterval = 0, 0, 0
	list, err := memberlist.Create(c)
	if err != nil {
		panic(err)
	}
	alive := func(name, meta string) string {
		return "\x04\x86\xabIncarnation\x01\xa4Node\xa1" + name + "\xa4Addr\xa4\x0a\x00\x00\x02\xa4Port\x07\xa4Meta\xa4" + meta + "\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00"
	}
	const ping = "\x00\x82\xa5SeqNo\x07\xa4Node\xa1a"
	packets := []string{ping, ping[:9], ping[:1], alive("b", "near"), alive("c", "lost")[:30], alive("d", "away"), ping, strings.Replace(ping, "\x07", "\xa1x", 1), ping}
	for _, packet := range append(packets, usualPackets()...) {
		buf := []byte(packet)
		w.packets <- &memberlist.Packet{Buf: buf, From: &net.UDPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 7}}
		synctest.Wait()
		clear(buf) // nothing that was decoded may lie in it
	}
	for n := range 120 { // from what compression makes longer to what it makes shorter
		for _, part := range []string{"a", "abc", "the quick brown fox"} {
			t.Event("%v", list.SendBestEffort(list.LocalNode(), []byte(strings.Repeat(part, n)[:n])))
		}
	}
	for range 2 { // a packet is packed again, and comes back
		t.Event("%v", list.SendBestEffort(list.LocalNode(), bytes.Repeat([]byte("echo"), 50)))
		w.packets <- &memberlist.Packet{Buf: *w.last, From: &net.UDPAddr{}}
		synctest.Wait()
	}
	metas := map[string]string{}
	for _, m := range list.Members() {
		metas[m.Name] = string(m.Meta)
	}
	if metas["b"] != "near" || metas["d"] != "away" {
		panic(metas)
	}
	t.Event("%q %v", metas, list.Shutdown())
}

// usualPackets are messages in the form in which the library writes them, with numbers and lengths of each
// size; and each cut short at every byte, and with other bytes in its place.
func usualPackets() (list []string) {
	ping := func(number string) string {
		return "\x00\x85\xa4Node\xa1a\xa5SeqNo" + number + "\xaaSourceAddr\xa4\x0a\x00\x00\x09\xaaSourceNode\xa1z\xaaSourcePort\xcd\x1f\x0a"
	}
	alive := func(name, meta string) string {
		return "\x04\x86\xa4Addr\xa4\x0a\x00\x00\x03\xabIncarnation\xcc\x80\xa4Meta" + meta + "\xa4Node\xa1" + name + "\xa4Port\x07\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00"
	}
	var packed bytes.Buffer
	w := lzw.NewWriter(&packed, lzw.LSB, 8)
	if _, err := w.Write([]byte(ping("\x09"))); err != nil || w.Close() != nil {
		panic(err)
	}
	const forward = "\x01\x84\xa4Node\xa1b\xa4Port\x07\xa5SeqNo\x01\xa6Target\xa4\x0a\x00\x00\x02"
	list = []string{forward, alive("e", "\xc0"), alive("f", "\xa0"), alive("g", "\xbf"+strings.Repeat("m", 31)), alive("h", "\xda\x00\x20"+strings.Repeat("m", 32))}
	for _, number := range []string{"\x00", "\x7f", "\xcc\x80", "\xcc\xff", "\xcd\x01\x00", "\xcd\xff\xff", "\xce\x00\x01\x00\x00", "\xce\xff\xff\xff\xff"} {
		list = append(list, ping(number))
	}
	for _, whole := range []string{
		ping("\x08"), alive("i", "\xa2hi"), "\x02\x82\xa7Payload\xa1p\xa5SeqNo\x01",
		"\x01\x88\xa4Nack\xc2\xa4Node\xa1b\xa4Port\x07" + ping("\x05")[9:] + "\xa6Target\xa4\x0a\x00\x00\x02",
		"\x03\x83\xa4From\xa1b\xabIncarnation\x09\xa4Node\xa1a", "\x0b\x81\xa5SeqNo\x01",
		"\x09\x82\xa4Algo\x00\xa3Buf\xda\x00" + string([]byte{byte(packed.Len())}) + packed.String(),
	} {
		list = append(list, whole)
		for i := 1; i < len(whole); i++ {
			list = append(list, whole[:i])
			for _, other := range []string{"\x00", "\xa0", "\xc0", "\xce", "\xff"} {
				list = append(list, whole[:i]+other+whole[i+1:])
			}
		}
	}
	return list
}

// A wire is a member's network, its log and its delegate.
type wire struct {
	t       *exact.Writer
	packets chan *memberlist.Packet
	last    *[]byte // that was sent
}

func (w wire) Write(line []byte) (int, error) {
	w.t.Event("%q", line)
	return len(line), nil
}

func (w wire) WriteTo(b []byte, to string) (time.Time, error) {
	w.t.Event("%s %x", to, b)
	*w.last = bytes.Clone(b)
	return time.Now(), nil
}

func (w wire) PacketCh() <-chan *memberlist.Packet { return w.packets }
func (wire) StreamCh() <-chan net.Conn             { return nil }
func (wire) Shutdown() error                       { return nil }

func (wire) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(10, 0, 0, 1), 7, nil
}

func (wire) DialTimeout(string, time.Duration) (net.Conn, error) { return nil, errors.ErrUnsupported }

func (w wire) NotifyMsg(b []byte)            { w.t.Event("heard %q", b) }
func (wire) NodeMeta(int) []byte             { return nil }
func (wire) GetBroadcasts(int, int) [][]byte { return nil }
func (wire) LocalState(bool) []byte          { return nil }
func (wire) MergeRemoteState([]byte, bool)   {}
