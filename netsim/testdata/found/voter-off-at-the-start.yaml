name: voter-off-at-the-start
about: A voter that was off when the operator named it counts towards the quorum as soon as it is on.
seed: 1910
duration: 35m
until_stable: true
world: {links: [{from: tug-1, to: all, mtu: 1280B}]}
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}, radio: lte}
  - {name: tug, count: 2, model: mk2, labels: {zone: b}, radio: satellite}
operators:
  - {name: laptop, radio: lte, start: 2s}
  - {name: second, radio: satellite}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 300KiB}
story:
  - after: joined
    by: second
    timeout: 45s
    ship:
      version: "1.1"
      brief: true
      waves: [50%, 100%]
      floors: [{label: zone, value: a, min_available: 1}]
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      on_silence: fail
      on_wave_fail: revert
  - {after: trial 1.1, timeout: 45s, voters: {pick: robots but cart-1}}
faults:
  - {at: 1m, for: 3s, pick: robots, delay: {add: 2s, jitter: 300ms}}
  - when: joined
    timeout: 2m
    for: 40s
    pick: random 2
    delay: {add: 200ms, jitter: 300ms, to: leader, direction: in}
  - {when: wave 1.1 + 5s, timeout: 2m, for: 15s, pick: voters, duplicate: {rate: 50%, to: laptop}}
  - {when: wave 1.1, timeout: 2m, pick: tug-1, power_cut: {}}
  - when: wave 1.1
    timeout: 2m
    pick: running=1.1
    power_cut: {restart: 1s, step: app/fetching, torn: true}
  - {when: joined, timeout: 2m, for: 3m, pick: cart, shifts: {size: 2, length: 1m, gap: 10s}}
