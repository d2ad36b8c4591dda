function __praetor_words
    set -l words (praetor completion -line=(commandline -cp))
    set -l option (string match -r -- '^-[^=]*=' (commandline -ct))
    set -q words[1]; and printf '%s\n' "$option"$words
end
complete -c praetor -n '__praetor_words >/dev/null' -f -a '(__praetor_words)'
