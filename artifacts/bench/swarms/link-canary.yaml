name: link-canary
about: One canary downloads 16 MiB over 5 Mbit/s with a round trip of 250 ms and 15 % loss in bursts; the best possible time is 33.0 s.
duration: 15m
world:
  links: [{from: all, to: all, rate: 5Mbit/s, queue: 46KiB, latency: 100ms, jitter: 50ms}]
fleet: [{name: r, count: 4, device: {hash: 200MiB, flash: 1GiB}}]
operators: [{name: laptop}]
releases:
  - {version: "1.0", size: 1KiB}
  - {version: "1.1", size: 16MiB}
story:
  - {after: joined, publish: "1.1"}
  - after: published 1.1 + 5s
    ship: {version: "1.1", prefetch: stage, soak: 1h, exposure: 0s, waves: [100%], batch: 100%,
      wave_soak: 0s, final_soak: 0s, min_healthy: 1s}
faults:
  - {when: published 1.1, for: 15m, pick: all, loss: {rate: 15%, burst: 3}}
