name: founder-learns-of-bootstrap-late
about: A founding voter that learns of the bootstrap after the first decisions still votes.
seed: 101177
duration: 55m
until_stable: true
world: {area: [80, 40], profile: mesh}
fleet:
  - name: cart
    count: 3
    model: mk1
    labels: {zone: a}
    radio: wifi-mesh
    place: {area: {to: [40, 30]}}
  - name: tug
    count: 2
    model: mk2
    labels: {zone: a}
    radio: wifi-mesh
    place: {at: [60, 20]}
    mobility: {random_waypoint: {speed: 3, pause: 10s}}
operators:
  - {name: laptop, radio: wifi-mesh, at: [60, 0]}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 64KiB, shared: 50%}
  - {version: "1.2", size: 64KiB, shared: 50%}
  - {version: "1.3", size: 64KiB, shared: 90%}
story:
  - after: joined
    timeout: 1m30s
    ship: {version: "1.1", waves: [20%, 50%, 100%], min_healthy: 2s, install_deadline: 30s}
  - after: done 1.1
    timeout: 1m30s
    ship: {version: "1.2", waves: [50%, 100%], wave_soak: 1s, install_deadline: 2m}
  - {after: started 1.2 + 1s, timeout: 1m30s, rollback: {reason: wrong}}
  - after: done 1.2
    timeout: 1m30s
    ship: {version: "1.3", waves: [100%], min_healthy: 15s, install_deadline: 30s}
faults:
  - {when: trial 1.1, timeout: 2m, for: 15s, partition: {groups: [leader]}}
  - {at: 5s, for: 3m, pick: random 2, spread: 10s, delay: {add: 2s, jitter: 300ms}}
  - {at: 5s, for: 3m, pick: robots but leader, delay: {add: 200ms, to: cart-3, direction: out}}
  - {when: done 1.1 + 5s, timeout: 2m, pick: random 50%, crash: {restart: 1m30s}}
  - {when: joined, timeout: 2m, pick: leader, crash: {}}
