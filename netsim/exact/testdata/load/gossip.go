package main

import (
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
	w := wire{t, make(chan *memberlist.Packet)}
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Logger = "a", w, log.New(w, "", 0)
	c.ProbeInterval, c.GossipInterval, c.PushPullInterval = 0, 0, 0
	list, err := memberlist.Create(c)
	if err != nil {
		panic(err)
	}
	alive := func(name, meta string) string {
		return "\x04\x86\xabIncarnation\x01\xa4Node\xa1" + name + "\xa4Addr\xa4\x0a\x00\x00\x02\xa4Port\x07\xa4Meta\xa4" + meta + "\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00"
	}
	const ping = "\x00\x82\xa5SeqNo\x07\xa4Node\xa1a"
	for _, packet := range []string{ping, ping[:9], ping[:1], alive("b", "near"), alive("c", "lost")[:30], alive("d", "away"), ping, strings.Replace(ping, "\x07", "\xa1x", 1), ping} {
		buf := []byte(packet)
		w.packets <- &memberlist.Packet{Buf: buf, From: &net.UDPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 7}}
		synctest.Wait()
		clear(buf) // nothing that was decoded may lie in it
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

// A wire is a member's network and its log.
type wire struct {
	t       *exact.Writer
	packets chan *memberlist.Packet
}

func (w wire) Write(line []byte) (int, error) {
	w.t.Event("%q", line)
	return len(line), nil
}

func (w wire) WriteTo(b []byte, to string) (time.Time, error) {
	w.t.Event("%s %x", to, b)
	return time.Now(), nil
}

func (w wire) PacketCh() <-chan *memberlist.Packet { return w.packets }
func (wire) StreamCh() <-chan net.Conn             { return nil }
func (wire) Shutdown() error                       { return nil }

func (wire) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(10, 0, 0, 1), 7, nil
}

func (wire) DialTimeout(string, time.Duration) (net.Conn, error) { return nil, errors.ErrUnsupported }
