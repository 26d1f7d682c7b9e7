name: one-channel
about: Twelve robots download 8 MiB over one channel of 20 Mbit/s with 2 % loss; the best possible time is 43.0 s.
duration: 15m
world:
  # The radio wifi-mesh adds 100 µs of airtime to each packet, and the link emulator adds none.
  # At 25.6 Mbit/s, a TCP stream needs as much airtime here as it does at 20 Mbit/s there.
  links: [{from: all, to: all, rate: 25.6Mbit/s, queue: 244KiB, latency: 2ms, jitter: 0s, loss: 0%}]
fleet: [{name: r, count: 12, radio: wifi-mesh, device: {hash: 200MiB, flash: 1GiB}}]
operators: [{name: laptop, radio: wifi-mesh}]
releases:
  - {version: "1.0", size: 1KiB}
  - {version: "1.1", size: 8MiB}
story:
  - {after: joined, publish: "1.1"}
  - after: published 1.1 + 5s
    ship: {version: "1.1", prefetch: all, soak: 1s, exposure: 0s, waves: [100%], batch: 100%,
      wave_soak: 0s, final_soak: 0s, min_healthy: 1s}
faults:
  - {when: published 1.1, for: 15m, pick: all, loss: {rate: 2%}}
expect: {active: "1.1"}
