name: rollback-in-heavy-loss
about: >-
  Three of four voters lose 70% of their packets during a rollback. They have no quorum, and roll
  back without the voter lock. The checker considered them connected, and reported quorum-kept.
seed: 105408
duration: 3m33s
until_stable: true
fleet:
  - {name: cart, count: 4, model: mk1, labels: {zone: a}, radio: lte}
  - {name: tug, count: 2, model: mk2, labels: {zone: a}}
operators:
  - {name: laptop, radio: lte, up: 2Mbit/s, down: 20Mbit/s}
releases:
  - {version: "1.0", size: 8KiB}
  - version: "1.1"
    size: 8KiB
    variants: [{model: mk1}, {model: mk2, behaviour: unhealthy-after 30s}]
  - {version: "1.2", size: 64KiB, variants: [{model: mk1}, {model: mk2, behaviour: wrong-platform}]}
story:
  - after: joined + 5s
    timeout: 45s
    ship:
      version: "1.1"
      waves: [20%, 50%, 100%]
      soak: 2s
      batch: 1
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 30s
      prefetch: stage
      lease: 40s
      on_operator_lost: advance
  - after: done 1.1
    timeout: 45s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 50%
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 2m
      prefetch: stage
      lease: 40s
  - {after: fetching 1.2, timeout: 45s, genesis: {}}
faults:
  - {at: 1m, for: 15s, pick: cart-1 tug-1 tug-2, clog: {to: leader}}
  - when: armed 1.2
    timeout: 2m
    for: 3s
    pick: majority of voters
    spread: 10s
    draw: 10561575566773408562
    clog: {to: leader, direction: out}
  - when: armed 1.2
    timeout: 2m
    for: 1m30s
    pick: majority of voters
    draw: 3007641560770874410
    loss: {rate: 70%}
  - {when: done 1.1, timeout: 2m, for: 1m30s, pick: model=mk2, loss: {rate: 10%}}
