name: rollback-arrives-late
about: >-
  A rollback of one robot is delayed by a weak link, and arrives after the rollout has updated that
  robot. The robot leaves the new release. The checker expected it to leave the release that it ran
  when the command started, and reported exit-code-is-true.
seed: 105691
duration: 35m
until_stable: true
world: {area: [80, 40], routing: none}
fleet:
  - name: cart
    count: 4
    model: mk1
    labels: {zone: a}
    radio: wifi-mesh
    place: {circle: {center: [40, 20], radius: 20}}
    mobility: {random_waypoint: {pause: 10s}}
operators:
  - {name: laptop, radio: wifi-mesh, at: [60, 20]}
  - {name: second, radio: wifi-mesh}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB, shared: 50%, behaviour: crash-after 20s}
story:
  - after: joined
    by: second
    timeout: 45s
    ship:
      version: "1.1"
      canary: 0%
      canary_min: 0
      waves: [50%, 100%]
      soak: 2s
      final_soak: 30s
      install_deadline: 30s
      on_silence: fail
      prefetch: all
  - {after: committed 1.1 + 5s, by: second, timeout: 45s, rollback: {only: cart-1}}
faults:
  - {when: joined, timeout: 2m, for: 40s, pick: robots, move: {by: [100, 0], speed: 50}}
  - when: trial 1.1 + 1s
    timeout: 2m
    for: 1m30s
    pick: canaries
    move: {by: [100, 0], speed: 500}
