name: weak-uplinks
about: Six robots that send only 1 Mbit/s download 24 MiB from a laptop that sends 40 Mbit/s; the best possible time is 27.7 s.
duration: 15m
world:
  links:
    - {from: all, to: all, rate: 1Mbit/s, queue: 22KiB, latency: 25ms}
    - {from: laptop, to: robots, one_way: true, rate: 40Mbit/s, queue: 276KiB}
fleet: [{name: r, count: 6, device: {hash: 200MiB, flash: 1GiB}}]
operators: [{name: laptop}]
releases:
  - {version: "1.0", size: 1KiB}
  - {version: "1.1", size: 24MiB}
story:
  - {after: joined, publish: "1.1"}
  - after: published 1.1 + 5s
    ship: {version: "1.1", prefetch: all, soak: 1s, exposure: 0s, waves: [100%], batch: 100%,
      wave_soak: 0s, final_soak: 0s, min_healthy: 1s}
faults:
  - {when: published 1.1, for: 15m, pick: all, loss: {rate: 1%}}
expect: {active: "1.1"}
