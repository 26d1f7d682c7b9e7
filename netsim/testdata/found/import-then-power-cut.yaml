name: import-then-power-cut
about: >
  The laptop loses power after its first import. The directory of its store had not been synced, so the only copy of
  the release disappeared (converges-after-heal).
seed: 50382
duration: 55m
until_stable: true
world: {profile: mesh}
fleet:
  - {name: cart, count: 4, model: mk1, labels: {zone: a}}
  - {name: newcomer, count: 2, model: mk1, labels: {zone: a}, late: true}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 64KiB}
  - {version: "1.2", size: 8KiB}
story:
  - after: joined + 5s
    timeout: 1m30s
    ship:
      version: "1.1"
      waves: [50%, 100%]
      only: cart-1 cart-2
      soak: 2s
      batch: 2
      install_deadline: 2m
      on_silence: fail
      prefetch: all
      on_canary_fail: hold
  - after: done 1.1
    timeout: 1m30s
    ship:
      version: "1.2"
      waves: [50%, 100%]
      only: robots but cart-4
      soak: 2s
      batch: 50%
      install_deadline: 2m
      on_silence: hold
      prefetch: all
      on_canary_fail: hold
  - {after: armed 1.2, timeout: 1m30s, invite: {groups: newcomer}}
  - {after: wave 1.2 + 5s, timeout: 1m30s, rotate: routine}
faults:
  - from: 15s
    every: 25s
    times: 3
    for: 15s
    pick: laptop
    spread: 10s
    switch_off: {silent: true}
