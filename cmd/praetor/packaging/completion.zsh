#compdef praetor
_praetor() { local line="${words[1,CURRENT]}"; compset -P 1 '-*='; compadd -- $(praetor completion -line="$line") || _files }
if [[ $funcstack[1] == _praetor ]]; then _praetor; else compdef _praetor praetor; fi
