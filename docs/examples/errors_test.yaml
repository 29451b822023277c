script: ../manual/rules/tickscript.md#errors.tick

tests:
  - name: errors and requests within ten seconds are joined
    input:
      - errors value=5 10s
      - requests value=50 11s
    expect:
      results:
        eval: errors percent=10 10s
