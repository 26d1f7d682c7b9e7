name: hundred
about: A hundred rovers along a kilometre of fields download 8 MiB over a radio mesh, in waves that are sized for the radio, each with a soak time.
seed: 100
duration: 150m
world: {profile: mesh}
fleet:
  - {name: rover, count: 100, radio: wifi-mesh, range: 250, place: {grid: {from: [0, 0], to: [1000, 200], columns: 20}}}
operators: [{name: operator, radio: wifi-mesh, range: 250, at: [500, -30]}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 8MiB}
story:
  - after: joined
    ship:
      version: "1.1"
      prefetch: stage
      waves: [10%, 20%, 30%, 40%, 50%, 60%, 70%, 80%, 90%, 100%]
      soak: 10m
      wave_soak: 5m
      final_soak: 20m
      min_healthy: 1m
      healthy_deadline: 15m
      silence_deadline: 30m
      install_deadline: 1h
expect: {active: "1.1", max_out_of_service: 25}
