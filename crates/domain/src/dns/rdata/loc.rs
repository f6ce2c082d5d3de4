//! LOC records (RFC 1876): latitude, longitude, altitude, and optionally size and precisions.

use super::error::Flaw;
use super::fields::{Fields, number};
use super::wire::Reader;

/// The wire value of the equator and of the prime meridian. Angles are in thousandths of a second of arc.
const ZERO_ANGLE: i64 = 1 << 31;
const DEGREE: i64 = 3_600_000;
/// The wire value of altitude 0, in centimetres.
const ZERO_ALTITUDE: i64 = 10_000_000;
/// Size 1 m, horizontal precision 10 000 m and vertical precision 10 m, each as a digit and a power of ten.
const DEFAULT_SIZES: [u8; 3] = [0x12, 0x16, 0x13];

pub(super) fn parse(fields: &mut Fields<'_>, out: &mut Vec<u8>) -> Result<(), Flaw> {
    let (latitude, longitude) = (parse_angle(fields, 90, ["N", "S"])?, parse_angle(fields, 180, ["E", "W"])?);
    let word = fields.word()?;
    let altitude = match word.strip_prefix('-') {
        Some(depth) => -centimetres(depth)?,
        None => centimetres(word.strip_prefix('+').unwrap_or(word))?,
    };
    out.push(0);
    for default in DEFAULT_SIZES {
        out.push(if fields.is_empty() { default } else { size(centimetres(fields.word()?)?)? });
    }
    for value in [ZERO_ANGLE + latitude, ZERO_ANGLE + longitude, ZERO_ALTITUDE + altitude] {
        out.extend(u32::try_from(value).map_err(|_| Flaw::Number)?.to_be_bytes());
    }
    Ok(())
}

pub(super) fn print(wire: &mut Reader<'_>) -> Result<String, Flaw> {
    let [0, sizes @ ..] = wire.array::<4>()? else { return Err(Flaw::Number) };
    let mut words =
        vec![print_angle(wire.u32()?, 90, ["N", "S"])?, print_angle(wire.u32()?, 180, ["E", "W"])?];
    words.push(metres(i64::from(wire.u32()?) - ZERO_ALTITUDE));
    for size in sizes {
        let ((1..=9, 0..=9) | (0, 0)) = (size >> 4, size & 15) else { return Err(Flaw::Number) };
        words.push(metres(i64::from(size >> 4) * 10_i64.pow(u32::from(size & 15))));
    }
    Ok(words.join(" "))
}

/// Parses `degrees [minutes [seconds]] direction`.
fn parse_angle(fields: &mut Fields<'_>, max: i64, [positive, negative]: [&str; 2]) -> Result<i64, Flaw> {
    let mut angle = i64::from(fields.number::<u8>()?) * DEGREE;
    // Decimal places, exclusive limit and unit of minutes and seconds.
    let mut units = [(0, 60, 60_000), (3, 60_000, 1)].into_iter();
    loop {
        let word = fields.word()?;
        let is_negative = word.eq_ignore_ascii_case(negative);
        if is_negative || word.eq_ignore_ascii_case(positive) {
            return match angle <= max * DEGREE {
                true => Ok(if is_negative { -angle } else { angle }),
                false => Err(Flaw::Number),
            };
        }
        let (places, limit, unit) = units.next().ok_or(Flaw::Keyword)?;
        angle += Some(decimal(word, places)?).filter(|value| *value < limit).ok_or(Flaw::Number)? * unit;
    }
}

fn print_angle(value: u32, max: i64, [positive, negative]: [&str; 2]) -> Result<String, Flaw> {
    let signed = i64::from(value) - ZERO_ANGLE;
    let (angle, direction) = (signed.abs(), if signed < 0 { negative } else { positive });
    if angle > max * DEGREE {
        return Err(Flaw::Number);
    }
    let (degrees, minutes, seconds) = (angle / DEGREE, angle / 60_000 % 60, angle / 1000 % 60);
    Ok(format!("{degrees} {minutes} {seconds}.{:03} {direction}", angle % 1000))
}

/// Parses a number with up to `places` decimal places, in units of the last place.
fn decimal(text: &str, places: usize) -> Result<i64, Flaw> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if fraction.len() > places || whole.len() > 10 || whole.is_empty() && fraction.is_empty() {
        return Err(Flaw::Number);
    }
    number(&format!("{whole}{fraction:0<places$}"))
}

fn centimetres(text: &str) -> Result<i64, Flaw> {
    decimal(text.strip_suffix('m').unwrap_or(text), 2)
}

fn metres(centimetres: i64) -> String {
    let (sign, length) = (if centimetres < 0 { "-" } else { "" }, centimetres.abs());
    match length % 100 {
        0 => format!("{sign}{}m", length / 100),
        rest => format!("{sign}{}.{rest:02}m", length / 100),
    }
}

/// Encodes a length as its first digit and a power of ten. The format has no room for further digits.
fn size(centimetres: i64) -> Result<u8, Flaw> {
    let exponent = centimetres.checked_ilog10().unwrap_or(0);
    let encoded = (centimetres / 10_i64.pow(exponent)) << 4 | i64::from(exponent);
    u8::try_from(encoded).ok().filter(|_| centimetres <= 9_000_000_000).ok_or(Flaw::Number)
}
