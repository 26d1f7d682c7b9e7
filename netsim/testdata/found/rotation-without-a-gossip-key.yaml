name: rotation-without-a-gossip-key
about: A laptop revoked the leader, left, and then rotated stolen keys. It shared no gossip key with the robots, and one of them obeyed the stolen keys for another 75 s (one-leader-at-last).
seed: 1484
duration: 35m
until_stable: true
world: {voters: {count: 3}}
fleet:
  - {name: cart, count: 3, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - after: joined + 5s
    timeout: 45s
    ship: {version: "1.1", waves: [50%, 100%], batch: 100%, install_deadline: 30s}
  - {after: started 1.1, timeout: 45s, halt: check}
  - {after: leader + 2s, timeout: 45s, clear: checked}
  - {after: staged 1.1, timeout: 45s, pause: check}
  - {after: leader + 40s, timeout: 45s, resume: checked}
  - {after: trial 1.1 + 1s, timeout: 45s, revoke: cart-3}
  - {after: trial 1.1 + 1s, timeout: 45s, leave: laptop}
  - {after: leader + 10s, timeout: 45s, return: laptop}
  - {after: committed 1.1 + 1s, timeout: 45s, stolen: true, rotate: routine}
faults:
  - from: 40s
    every: 25s
    jitter: 5s
    times: 3
    for: 3s
    partition: {groups: [random 1 of followers]}
  - {from: 15s, every: 25s, times: 3, for: 3s, partition: {y: 30}}
