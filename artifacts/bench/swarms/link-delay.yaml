name: link-delay
about: Four robots download 32 MiB over 20 Mbit/s with a round trip of 60 ms; the best possible time is 14.0 s.
duration: 15m
world:
  links: [{from: all, to: all, rate: 20Mbit/s, queue: 138KiB, latency: 30ms}]
fleet: [{name: r, count: 4, device: {hash: 200MiB, flash: 1GiB}}]
operators: [{name: laptop}]
releases:
  - {version: "1.0", size: 1KiB}
  - {version: "1.1", size: 32MiB}
story:
  - {after: joined, publish: "1.1"}
  - after: published 1.1 + 5s
    ship: {version: "1.1", prefetch: all, soak: 1s, exposure: 0s, waves: [100%], batch: 100%,
      wave_soak: 0s, final_soak: 0s, min_healthy: 1s}
expect: {active: "1.1"}
